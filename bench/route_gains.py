"""What each route gains that exists only for speed: the time without it, divided by the time with it, minus one.

    test/servers/lake-tools.sh run bench/route_gains.py [ROUTE...] [--rounds 3] [--wall] [--scale 1] [--keep FOLDER]

The script builds a copy of the program in which each route has a switch (`routes/switches.py`). A round runs the work
that suits a route best (`routes/*_works.py`) with and without it. The results must be equal, and the first job must
have chosen the route.

Both jobs run at once on one core, which cancels the machine's drift. The figure is the CPU time of a job's processes,
without that of the same job over a few rows. Servers are not counted. If a route shifts work to another core or
saves a server's time, the jobs take turns on all cores, and the figure is wall time. That needs an idle machine.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from routes import file_works, flush_works, server_works
from routes.jobs import Job, Outcome, Site
from routes.program import build_program
from routes.switches import ROUTES, Route

WORKS: dict[str, Callable[[Job], Outcome]] = vars(file_works) | vars(flush_works) | vars(server_works)


def run_pair(site: Site, route: Route, scale: float, core: int | None) -> tuple[float, float]:
    """The seconds with and without a route. Without a `core`, they are wall times."""
    with Job(site, '', scale, core) as usual, Job(site, route.name, scale, core) as switched:
        with ThreadPoolExecutor(1 if core is None else 2) as pool:
            with_route, without = pool.map(WORKS[route.work], (usual, switched))
        if not usual.has_taken(route.name):
            raise SystemExit(f'{route.name}: its work does not take the route')
    if with_route.results != without.results:
        raise SystemExit(f'{route.name}: the results differ: {with_route.results} and {without.results}')
    return with_route.seconds, without.seconds


def startup_seconds(site: Site, route: Route, core: int | None) -> float:
    """The lower of two runs over a few rows, because the first one fills caches."""
    times = []
    for _ in range(2):
        with Job(site, '', 0, core) as job:
            outcome = WORKS[route.work](job)
        if not outcome.has_startup:
            return 0
        times.append(outcome.seconds)
    return min(times)


def report(site: Site, route: Route, options: argparse.Namespace) -> None:
    core = None if options.wall or route.is_wall else max(os.sched_getaffinity(0))
    startup = startup_seconds(site, route, core)
    pairs = [run_pair(site, route, options.scale, core) for _ in range(options.rounds)]
    gains = sorted((without - startup) / (with_route - startup) - 1 for with_route, without in pairs)
    seconds = median(with_route - startup for with_route, _ in pairs)
    clock = 'wall' if core is None else 'CPU'
    spread = f'{gains[0]:.0%} to {gains[-1]:.0%}'
    print(
        f'{route.name}: {median(gains):.0%} ({spread}) of {seconds:.2f} s {clock}; startup {startup:.2f} s', flush=True
    )


def main() -> None:
    routes = {route.name: route for route in ROUTES}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('routes', nargs='*', help=', '.join(routes))
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--wall', action='store_true', help='compare wall times for every route')
    parser.add_argument('--scale', type=float, default=1, help='a factor for the size of each work')
    parser.add_argument('--keep', type=Path, help='keep the program and the inputs here, and use those that exist')
    parser.add_argument('--port', type=int, default=21980, help='the first of five ports for PostgreSQL and Kafka')
    options = parser.parse_args()
    if unknown := set(options.routes) - routes.keys():
        parser.error(f'unknown routes: {", ".join(sorted(unknown))}')
    for name in ('PYTHONUNBUFFERED', 'PYTHONDONTWRITEBYTECODE'):
        os.environ.pop(name, None)
    with ExitStack() as stack:
        folder = Path(options.keep or stack.enter_context(TemporaryDirectory())).resolve()
        site = Site(folder, build_program(folder / 'program'), options.port, stack)
        for name in options.routes or routes:
            report(site, routes[name], options)


if __name__ == '__main__':
    main()
