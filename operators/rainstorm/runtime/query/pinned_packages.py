"""Ties the state of a query that calls Python functions to the versions of the packages that its process has loaded.

A row is retracted by calling the functions again, so an upgrade that changes a few results would corrupt the state.
Any loaded package counts, because a function's code does not show everything that it uses.
"""

from __future__ import annotations

import re
import sys
from importlib.metadata import distributions

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from importlib.metadata import Distribution
    from typing import Any

    from ...sql.api import PythonFunction

# With the name of a package, the key of its version among the values of a task.
PREFIX = 'package '
# RainStorm itself loads orjson.
_UNPINNED_MODULES = ('', '__main__', 'rainstorm', 'orjson', *getattr(sys, 'stdlib_module_names', ()))


class PinnedPackages:
    def __init__(self, functions: Sequence[PythonFunction]) -> None:
        unpinned = set.intersection(*(set(map(_key, one.unpinned)) for one in functions))
        self._settled = {_key('rainstorm'), *unpinned}  # the keys that need no further check
        self._modules, self._module_count = set(_UNPINNED_MODULES), 0

    def newly_loaded(self) -> dict[str, str]:
        """The versions to store."""
        if len(sys.modules) == self._module_count:
            return {}
        names = list(sys.modules)
        self._module_count = len(names)
        first = names.index('site') if 'site' in names else 0  # earlier ones belong to the machine's startup hooks
        modules = {name.partition('.')[0] for name in names[first:]} - self._modules
        self._modules |= modules
        packages = (one.metadata['Name'] for one in distributions() if modules and _provides(one, modules))
        versions = {_key(name): _version(name) for name in packages if name and _key(name) not in self._settled}
        self._settled.update(versions)
        return versions

    def mismatch(self, stored: Mapping[str, Any]) -> str | None:
        """Why the installed packages cannot continue a task that has the `stored` values."""
        keys = sorted(key for key in stored if key.startswith(PREFIX) and key not in self._settled)
        found = [(key[len(PREFIX) :], stored[key], _version(key[len(PREFIX) :])) for key in keys]
        changed = {name: f'{name} was {before} and is now {now}' for name, before, now in found if before != now}
        if not changed:
            self._settled.update(keys)
            return None
        return (
            f'{", ".join(changed.values())}, so its functions may give other results (if they do not, pass '
            f'unpinned={list(changed)} to sql(); a running job can also take `update --rebuild`)'
        )


def _key(package: str) -> str:
    return PREFIX + re.sub(r'[-_.]+', '-', package).lower()


def _version(package: str) -> str:
    candidates = list(distributions(name=package)) or distributions()  # older Pythons need the exact spelling
    return next((one.version for one in candidates if _key(one.metadata['Name'] or '') == _key(package)), 'missing')


def _provides(package: Distribution, modules: Collection[str]) -> bool:
    """Debian's packages have no list of their files."""
    lines = '\n' + (package.read_text('RECORD') or package.read_text('top_level.txt') or '') + '\n'
    return any(f'\n{name}{end}' in lines for name in modules for end in '/.\n')
