"""Runs generated programs with two releases and the current build, and lets DuckDB judge each difference."""

import argparse
import hashlib
import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from fnmatch import fnmatch
from pathlib import Path
from tempfile import TemporaryDirectory

import duckdb
from disagreements import FOLLOWED_RELEASES
from programs import Program, programs

RELEASES = ('fcae8d84', '30461201')
CACHE = Path(os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache') / 'rainstorm-tests/generated-programs'
RUN_SECONDS_MAX = 300
SHOWN_CHARS_MAX = 200
# The sorted rows of a result, or FAILED.
Outcome = list[str]
FAILED = ['failed']
UNEXPLAINED = 'UNEXPLAINED'


@contextmanager
def input_file(program: Program) -> Iterator[Path]:
    with TemporaryDirectory() as folder:
        path = Path(folder, program.file_name)
        path.write_bytes(program.content.encode())
        yield path


def rows_of(lines: Iterable[str]) -> Outcome:
    """5 equals 5.0, but not "5"."""
    return sorted(json.dumps(json.loads(line, parse_int=float)) for line in lines)


def run(executable: Path, program: Program) -> tuple[Outcome, str]:
    """Returns the outcome and stderr. Results go to a file, because a slow run may print them before a type widens."""
    with input_file(program) as path:
        output = path.with_name('output.jsonl')
        command = [executable.resolve(), 'sql', program.query, '--to', output.name, '--quiet']
        ended = subprocess.run(
            command, cwd=path.parent, input='', capture_output=True, text=True, timeout=RUN_SECONDS_MAX, check=False
        )
        if ended.returncode not in (0, 1, 2):
            raise RuntimeError(f'{executable} ended {program.name} with {ended.returncode}: {ended.stderr}')
        return FAILED if ended.returncode else rows_of(output.read_text().splitlines()), ended.stderr


def released(release: str, executable: Path, program: Program) -> Outcome:
    digest = hashlib.sha256(f'{program.query}\n{program.content}'.encode()).hexdigest()
    path = CACHE / f'{release}-{digest}.json'
    if not path.exists():
        partial = path.with_suffix(f'.{os.getpid()}')
        partial.write_text(json.dumps(run(executable, program)))
        partial.replace(path)
    outcome, _ = json.loads(path.read_text())
    return outcome


def judged(program: Program) -> Outcome:
    with input_file(program) as path, duckdb.connect() as database:
        query = f'SELECT to_json(result) FROM ({program.judge_query}) result'
        return rows_of(line for (line,) in database.execute(query, {'path': str(path)}).fetchall())


def verdict_on(name: str, outcomes: dict[str, Outcome]) -> str:
    current = outcomes['current']
    differing = [release for release in RELEASES if outcomes[release] != current]
    is_right = current == outcomes['judge']
    if not differing and current != FAILED:  # a program that never runs compares nothing
        return 'same' if is_right else 'same, but unlike the judge'
    if is_right:
        return f'corrects {" and ".join(differing)}'
    for pattern, release in FOLLOWED_RELEASES.items():
        if fnmatch(name, pattern) and differing and release not in differing:
            return f'follows {release}, as listed'
    return UNEXPLAINED


def compare(program: Program, options: argparse.Namespace) -> str:
    """Prints how the outcomes of a program differ, and returns the verdict."""
    outcomes = {release: released(release, getattr(options, release), program) for release in RELEASES}
    outcomes['judge'] = judged(program)
    outcomes['current'], stderr = run(options.executable, program)
    verdict = verdict_on(program.name, outcomes)
    lines = [f'{program.name}: {verdict}']
    shared = set.intersection(*map(set, outcomes.values()))
    for name, outcome in outcomes.items():
        own_rows = ' '.join(row for row in outcome if row not in shared)
        lines.append(f'  {name:8} {own_rows[:SHOWN_CHARS_MAX]}')
    if verdict == UNEXPLAINED:
        lines += [f'  {program.query}', stderr]
    if verdict != 'same':
        print('\n'.join(lines), flush=True)
    return verdict


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('executable', type=Path)
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--match', default='', help='a regular expression for names such as versions/late/top')
    for release in RELEASES:
        parser.add_argument(f'--{release}', type=Path, required=True, help='the executable of this release')
    options = parser.parse_args()
    chosen = [program for program in programs(options.seed) if re.search(options.match, program.name)]
    if not chosen:
        parser.error(f'no program matches {options.match}')
    CACHE.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        verdicts = Counter(pool.map(lambda program: compare(program, options), chosen))
    for verdict, count in verdicts.most_common():
        print(f'{count:4} {verdict}')
    return int(UNEXPLAINED in verdicts)


if __name__ == '__main__':
    sys.exit(main())
