"""Finds the versions of the installed packages on which some modules depend."""

from __future__ import annotations

import re
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from importlib.metadata import Distribution

# An upgrade of RainStorm must not count as an edit.
_OWN = 'rainstorm'
_UNVERSIONED = frozenset(('', '__main__', 'builtins', _OWN, *getattr(sys, 'stdlib_module_names', ())))
_NAME_END = re.compile(r'[^\w.-]')
_EXTRA = re.compile(r';.*\bextra\b')


def package_versions(modules: Iterable[str]) -> list[tuple[str, str]]:
    """The name and version of each package that provides one of the modules, and of all that it requires."""
    tops = {name.partition('.')[0] for name in modules} - _UNVERSIONED
    if not tops:
        return []
    from importlib.metadata import distributions  # this import is slow

    waiting = [one.metadata['Name'] for one in distributions() if _provides(one, tops)]
    versions: dict[str, str] = {}
    while waiting:
        written = waiting.pop() or _OWN
        name = re.sub(r'[-_.]+', '-', written).lower()
        package = None if name in versions or name == _OWN else next(iter(distributions(name=written)), None)
        if package is not None:
            versions[name] = package.version
            waiting += [_NAME_END.split(one)[0] for one in package.requires or () if not _EXTRA.search(one)]
    return sorted(versions.items())


def _provides(package: Distribution, tops: set[str]) -> bool:
    """Debian's packages have no list of their files."""
    lines = '\n' + (package.read_text('RECORD') or package.read_text('top_level.txt') or '') + '\n'
    return any(f'\n{top}{end}' in lines for top in tops for end in '/.\n')
