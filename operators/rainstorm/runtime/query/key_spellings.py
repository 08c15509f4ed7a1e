"""Warns of JSON keys that differ only in letter case, such as `userId` and `userid`.

SQL ignores case and JSON does not, so a query reads one spelling, and gets null from the rows with the other. Searching
all input would cost about as much as parsing it. So once a budget is spent, the query watches for nulls, which is
nearly free, and only the keys that have had one are searched for. Keys inside lists and JSON values always are.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress

from ..._warnings import warn
from ...formats.data_types import parse_type
from ...sql.api import may_have_new_spelling

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from ...formats.data_types import DataType

    Path = tuple[str, ...]

# Each key needs its own pass over the text, so both limits count the bytes once for each key.
_BUDGET_BYTES = 16 << 20
# A search of so many bytes takes about as long as a statement of DuckDB.
_DIRECT_BYTES_MAX = 1 << 20


class KeySpellings:
    """Watches the `columns` that a query reads of one table. `named` has the query's names, in lower case."""

    def __init__(self, table: str, columns: Mapping[str, str], named: Collection[str], has_changes: bool) -> None:
        self.columns = columns
        self._table = table
        self._named = named
        self._has_changes = has_changes
        self._budget = _BUDGET_BYTES
        self._filled: list[Path] = []  # the query can watch these, and has found no null
        self._suspects: set[bytes] = set()  # the keys of all other paths, in lower case
        self._paths: dict[Path, Path] = {}  # the first spelling of each path, by its lower case
        self._keys: dict[bytes, set[bytes]] = {}  # likewise, all spellings of each key as JSON
        self._untyped: set[Path] = set()  # these are JSON, whose members only the query names
        for name, kind in columns.items():
            self._watch((name,), parse_type(kind))
        for name in named if self._untyped else ():
            self._keys.setdefault(_as_json(name), set())
            self._suspects.add(_as_json(name))

    def _watch(self, path: Path, kind: DataType, is_in_list: bool = False) -> None:
        self._note(path)
        key = _as_json(path[-1])
        self._keys.setdefault(key.lower(), set()).add(key)
        if is_in_list:
            self._suspects.add(key.lower())
        else:
            self._filled.append(path)
        while kind[0] == 'list':
            is_in_list = True
            kind = kind[1]
        if kind[0] == 'json':
            self._untyped.add(path)
        for name, member in kind[1].items() if kind[0] == 'struct' else ():
            self._watch((*path, name), member, is_in_list)

    def filled_paths(self, blocks: Sequence[bytes]) -> list[Path]:
        """The paths that the query must watch for nulls as it reads these blocks."""
        return self._filled if _cost(blocks, self._keys) > self._budget else []

    def check(self, blocks: Sequence[bytes], with_nulls: Collection[Path]) -> None:
        """`with_nulls` are those of the `filled_paths` in which the blocks have a null."""
        self._filled = [path for path in self._filled if path not in with_nulls]
        self._suspects.update(_as_json(path[-1]).lower() for path in with_nulls)
        self._budget -= _cost(blocks, self._keys)
        keys = self._keys if self._budget >= 0 else {key: self._keys[key] for key in self._suspects}
        if _cost(blocks, keys) > _DIRECT_BYTES_MAX and not may_have_new_spelling(blocks, keys):
            return
        for lines in blocks if keys else ():
            lowered = lines.lower()
            for key, spellings in keys.items():
                if lowered.count(key) > sum(map(lines.count, spellings)):
                    self._find_spellings(lines, key)

    def _find_spellings(self, lines: bytes, key: bytes) -> None:
        """Parses the first line with each new spelling, because that may be a key of another object."""
        for found in re.finditer(rb'%b(?=\s*:)' % re.escape(key), lines, re.IGNORECASE):
            if found[0] in self._keys[key]:
                continue
            self._keys[key].add(found[0])
            line, _, _ = lines[lines.rfind(b'\n', 0, found.start()) + 1 :].partition(b'\n')
            with suppress(ValueError, RecursionError):  # the query has rejected the line
                for path in _paths_in(json.loads(line), ()):
                    self._note_if_read(path[1:] if self._has_changes else path)

    def _note_if_read(self, path: Path) -> None:
        is_in_json = any(path[:length] in self._untyped for length in range(1, len(path)))
        if _lowered(path) in self._paths or (is_in_json and path[-1].lower() in self._named):
            self._note(path)

    def _note(self, path: Path) -> None:
        first = self._paths.setdefault(_lowered(path), path)
        reads_both = f'{path[-1].lower()}_1' in self._named  # DuckDB's name for the second column
        if first[-1] != path[-1] and not reads_both:
            one, other = '.'.join(first), '.'.join(path)
            warn(
                f'spellings of {one} in {self._table}',
                f'{self._table} has the keys {one} and {other}, which differ only in letter case, so each is null in '
                'the rows that have only the other; spell them alike, or see `rainstorm help "letter case"`',
            )


def _cost(blocks: Sequence[bytes], keys: Collection[bytes]) -> int:
    return sum(map(len, blocks)) * len(keys)


def _paths_in(value: object, prefix: Path) -> Iterator[Path]:
    if isinstance(value, list):
        for item in value:
            yield from _paths_in(item, prefix)
    elif isinstance(value, dict):
        for name, member in value.items():
            yield (*prefix, name)
            yield from _paths_in(member, (*prefix, name))


def _as_json(name: str) -> bytes:
    return json.dumps(name, ensure_ascii=False).encode(errors='replace')


def _lowered(path: Path) -> Path:
    return tuple(map(str.lower, path))
