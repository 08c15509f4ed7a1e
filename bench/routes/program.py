"""Builds a copy of the program in which ROUTE_OFF names a route to avoid. A route that is taken leaves a file."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from .switches import ROUTES

ROOT = Path(__file__).resolve().parents[2]
NODE = ROOT / 'node_modules/.bin/node'
BUILD = """
const { writeProgram } = await import('./scripts/packaging/test-program.mjs');
await writeProgram(process.argv[1], 24);
"""
# By the suffix of a file: what replaces the expression that chooses a route, and the definitions that it needs.
SWITCHES = {
    '.py': "({0.otherwise} if ROUTE_OFF == '{0.name}' else route_choice('{0.name}', {0.choice}))",
    '.ts': "(process.env.ROUTE_OFF === '{0.name}' ? {0.otherwise} : routeChoice('{0.name}', {0.choice}))",
}
DEFINITIONS = {
    '.py': """
import os
ROUTE_OFF = os.environ.get('ROUTE_OFF')
taken_routes = set()
def route_choice(name, value):
    if value and name not in taken_routes and 'ROUTES_TAKEN' in os.environ:
        taken_routes.add(name)
        open(os.path.join(os.environ['ROUTES_TAKEN'], name), 'w').close()
    return value
""",
    '.ts': """
const takenRoutes = new Set();
function routeChoice(name, value) {
  if (value && !takenRoutes.has(name) && process.env.ROUTES_TAKEN) {
    takenRoutes.add(name);
    process.getBuiltinModule('fs').writeFileSync(`${process.env.ROUTES_TAKEN}/${name}`, '');
  }
  return value;
}
""",
}


def patched_sources() -> dict[Path, str]:
    """The text of each file that gets a switch, by its path in the project."""
    sources: dict[Path, str] = {}
    for route in ROUTES:
        path = Path('operators/rainstorm' if route.file.endswith('.py') else 'src', route.file)
        text = sources.get(path) or (ROOT / path).read_text() + DEFINITIONS[path.suffix]
        if text.count(route.choice) != 1:
            raise ValueError(f'{path} must have `{route.choice}` exactly once; update bench/routes/switches.py')
        sources[path] = text.replace(route.choice, SWITCHES[path.suffix].format(route))
    return sources


def build_program(folder: Path) -> Path:
    """Returns the script to run with `NODE`. The Python package is in `operators` beside it."""
    script = folder / 'rainstorm.cjs'
    if script.exists():
        return script
    for name in ('native-proto', 'operators', 'scripts', 'src'):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns('__pycache__'))
    for name in ('package.json', 'tsconfig.json'):
        shutil.copy(ROOT / name, folder)
    (folder / 'node_modules').symlink_to(ROOT / 'node_modules')
    for path, text in patched_sources().items():
        (folder / path).write_text(text)
    subprocess.run([NODE, '--input-type=module', '--eval', BUILD, script], cwd=folder, check=True)
    return script
