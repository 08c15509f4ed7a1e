"""Finds the connector of a URL scheme that is not built in. The first of these places that has one wins:

1. `connectors/NAME.py`, or the package `connectors/NAME`, in a folder of the job.
2. The entry point NAME in the group `rainstorm.connectors`.
3. The connectors that come with RainStorm.

NAME is the scheme up to any `+`, with `_` for each `-` or `.` in the name of a file.
"""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from importlib import import_module
from types import ModuleType
from zlib import crc32

from .connector import Connector

GROUP = 'rainstorm.connectors'
FOLDER = 'connectors'
REQUIREMENTS = 'requirements.txt'
# The package under which the bundled connectors are imported. A wheel installs them in a folder of that name.
BUNDLED = 'rainstorm_connectors'


def find_connector(scheme: str, folders: Sequence[str]) -> Connector | None:
    """Imports the connector's module, and raises what that raises."""
    return _find(scheme.partition('+')[0], tuple(folders))


def job_folders() -> list[str]:
    """For the process of a job's own file: the folder of that file, and the job's."""
    script = getattr(sys.modules.get('__main__'), '__file__', None)
    return [*([os.path.dirname(os.path.abspath(script))] if script else []), os.getcwd()]


def bundled_names() -> list[str]:
    folder = _bundled_folder()
    names = os.listdir(folder) if os.path.isdir(folder) else []
    return sorted(name for name in names if not name.startswith('_') and _has_module(folder, name))


@cache
def _find(name: str, folders: tuple[str, ...]) -> Connector | None:
    module = name.replace('-', '_').replace('.', '_')
    for folder in folders:
        place = os.path.realpath(os.path.join(folder, FOLDER))
        package = f'{BUNDLED}_{crc32(os.fsencode(place)):08x}'
        if place == _bundled_folder() or not _has_module(place, module):
            continue
        if folder not in sys.path:
            sys.path.append(folder)  # it may import the modules beside the job
        if found := _in_folder(package, place, module):
            return found
    return _installed(name) or _in_folder(BUNDLED, _bundled_folder(), module)


def _bundled_folder() -> str:
    """The engine reaches this package through a link, and the connectors lie beside its target."""
    beside = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
    installed = os.path.join(beside, BUNDLED)
    return installed if os.path.isdir(installed) else os.path.join(beside, FOLDER)


def _has_module(folder: str, name: str) -> bool:
    return any(os.path.isfile(os.path.join(folder, path)) for path in (f'{name}.py', f'{name}/__init__.py'))


def _in_folder(package: str, folder: str, name: str) -> Connector | None:
    """None also for a module that only happens to have that name."""
    if not _has_module(folder, name):
        return None
    sys.modules.setdefault(package, ModuleType(package)).__path__ = [folder]
    found = getattr(import_module(f'{package}.{name}'), 'connector', None)
    if not isinstance(found, Connector):
        return None
    return replace(found, install=found.install or _install_command(os.path.join(folder, name, REQUIREMENTS)))


def _install_command(path: str) -> str | None:
    if not os.path.isfile(path):
        return None
    with open(path, encoding='utf-8') as file:
        lines = [line.partition('#')[0].strip() for line in file]
    return shlex.join([sys.executable, '-m', 'pip', 'install', *filter(None, lines)])


def _installed(name: str) -> Connector | None:
    from importlib.metadata import distributions

    for distribution in distributions():
        for entry in distribution.entry_points:
            if (entry.group, entry.name) != (GROUP, name):
                continue
            loaded = entry.load()
            found = getattr(loaded, 'connector', loaded)
            if not isinstance(found, Connector):
                raise TypeError(f'the entry point {name} = {entry.value} is neither a Connector nor a module with one')
            return found
    return None
