"""Reads JSON keys that differ only in letter case, such as `userId` and `userid`, into one column or member.

SQL ignores case and JSON does not, so a key in another spelling is rewritten before the query reads its line. Searching
all input would cost about as much as parsing it. So once a budget is spent, the query watches for nulls, which is
nearly free, and only the keys that have had one are searched for. Keys inside lists and JSON always are.

An object with several spellings stays as it is if the query asks for exactly the one that it reads, or names neither.
Otherwise its row is rejected.
"""

from __future__ import annotations

import json
import re

from ..._patterns import lazy_pattern
from ...formats.data_types import parse_type
from ...sql.api import may_have_new_spelling, outline_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from ...formats.data_types import DataType

    Path = tuple[str, ...]

# Each key needs its own pass over the text, so both limits count the bytes once for each key.
_BUDGET_BYTES = 16 << 20
# A search of so many bytes takes about as long as a statement of DuckDB.
_DIRECT_BYTES_MAX = 1 << 20
# A bracket, or a string with the colon that makes it a key.
_TOKEN = lazy_pattern(r'[][{}]|("(?:[^"\\]|\\.)*")(\s*:)?')
_OTHER: DataType = ('json',)
_NULL: DataType = ('null',)


class KeySpellings:
    """Watches the `columns` that the query `sql` reads of one table.

    A member of the type null is one that only the query has named. It will take the spelling of the data.
    """

    def __init__(self, sql: str, columns: Mapping[str, str], has_changes: bool) -> None:
        self.columns = columns
        self._sql = sql
        self._named = outline_of(sql).column_names
        self._budget = _BUDGET_BYTES
        self._filled: list[Path] = []  # the query can watch these, and has found no null
        self._suspects: set[bytes] = set()  # the keys of all other paths, in lower case
        self._keys: dict[bytes, set[bytes]] = {}  # the spellings of each key as JSON, by its lower case
        types = {name: self._watch((name,), parse_type(kind)) for name, kind in columns.items()}
        row: DataType = 'struct', types
        self._line_type: DataType = ('struct', {'before': row, 'after': row}) if has_changes else row
        # A spelling that is right in one place may be wrong in another.
        self._keys = {key: spellings if len(spellings) == 1 else set() for key, spellings in self._keys.items()}

    def _watch(self, path: Path, kind: DataType, is_hidden: bool = False) -> DataType:
        """Returns the type, in which JSON is a struct of the members that the query names after a dot."""
        key = _as_json(path[-1])
        self._keys.setdefault(key.lower(), set()).add(key)
        if is_hidden:
            self._suspects.add(key.lower())
        else:
            self._filled.append(path)
        return self._watch_members(path, kind, is_hidden)

    def _watch_members(self, path: Path, kind: DataType, is_hidden: bool) -> DataType:
        if kind[0] in ('list', 'map'):
            return (*kind[:-1], self._watch_members(path, kind[-1], is_hidden=True))
        if kind[0] == 'json':
            dotted = re.findall(rf'(?<!\w){re.escape(path[-1])}(?=\.(\w+))', self._sql, re.IGNORECASE)
            names = [name for name in dict.fromkeys(dotted) if name not in path]
            return 'struct', {name: self._watch((*path, name), kind, is_hidden=True) for name in names}
        if kind[0] == 'struct':
            return 'struct', {name: self._watch((*path, name), member, is_hidden) for name, member in kind[1].items()}
        return kind

    def filled_paths(self) -> list[Path]:
        """The paths that the query must watch for nulls, as it reads the blocks that were last `respelled`."""
        return self._filled if self._budget < 0 else []

    def suspect(self, with_nulls: Collection[Path]) -> None:
        """Takes those of the `filled_paths` that have had a null. Their blocks must then be respelled again."""
        self._filled = [path for path in self._filled if path not in with_nulls]
        self._suspects.update(_as_json(path[-1]).lower() for path in with_nulls)

    def respelled(self, blocks: list[bytes]) -> tuple[list[bytes], dict[bytes, str]]:
        """The blocks with the table's spellings, and the problem of each line that must be rejected."""
        self._budget -= _cost(blocks, self._keys)
        keys = self._keys if self._budget >= 0 else {key: self._keys[key] for key in self._suspects}
        problems: dict[bytes, str] = {}
        if not keys or (_cost(blocks, keys) > _DIRECT_BYTES_MAX and not may_have_new_spelling(blocks, keys)):
            return blocks, problems
        return [self._respelled_block(block, keys, problems) for block in blocks], problems

    def _respelled_block(self, block: bytes, keys: Mapping[bytes, set[bytes]], problems: dict[bytes, str]) -> bytes:
        found = _with_other_spellings(block, keys)
        if not found:
            return block
        lines = block.split(b'\n')
        for number, line in enumerate(lines):
            if _with_other_spellings(line, found):
                try:
                    text = self._respelled_line(line.decode(errors='surrogateescape'))
                    lines[number] = text.encode(errors='surrogateescape')
                except ValueError as error:
                    problems[line] = str(error)
        return b'\n'.join(lines)

    def _respelled_line(self, line: str) -> str:
        """Changes nothing but keys, so numbers keep their digits. Raises ValueError."""
        edits: list[tuple[re.Match[str], str]] = []
        enclosing: list[tuple[DataType, list[re.Match[str]]]] = []  # each open value's type, and its keys so far
        kind = self._line_type  # of the next value
        for token in _TOKEN.finditer(line):
            if token[0] in ('{', '['):
                enclosing.append((kind, []))
            elif enclosing and token[0] in ('}', ']'):
                edits += self._edits(*enclosing.pop())
            elif enclosing and token[2]:
                enclosing[-1][1].append(token)
            kind = _next_type(*enclosing[-1]) if enclosing else _OTHER
        for key, name in sorted(edits, key=lambda edit: -edit[0].start()):
            line = f'{line[: key.start()]}"{name}"{line[key.end(1) :]}'
        return line

    def _edits(self, kind: DataType, keys: list[re.Match[str]]) -> Iterator[tuple[re.Match[str], str]]:
        """The keys of one object that need another name. Raises ValueError."""
        by_name: dict[str, list[re.Match[str]]] = {}
        for key in keys if kind[0] == 'struct' else ():
            by_name.setdefault(_name_of(key).lower(), []).append(key)
        for lowered, alike in by_name.items():
            members = [name for name, member in kind[1].items() if name.lower() == lowered and member != _NULL]
            written = list(dict.fromkeys(map(_name_of, alike)))
            is_named = lowered in self._named
            keeps_apart = f'{lowered}_1' in self._named or (len(members) > 1 and not is_named)
            if not members or written == members[:1] or keeps_apart:
                continue
            if len(written) == 1:
                yield from ((key, members[0]) for key in alike)
            elif members[0] not in written or (is_named and self._spellings_in_query(lowered) != {members[0]}):
                raise ValueError(
                    f'the row has the keys {written[0]} and {written[1]}, which are one name in SQL; '
                    "to tell them apart, read the file with lines() and line->>'NAME'"
                )

    def _spellings_in_query(self, name: str) -> set[str]:
        return set(re.findall(rf'(?<!\w){re.escape(name)}(?!\w)', self._sql, re.IGNORECASE))


def _with_other_spellings(text: bytes, keys: Mapping[bytes, set[bytes]]) -> dict[bytes, set[bytes]]:
    """Those of the keys that the text may have in a spelling which is not listed."""
    lowered = text.lower()
    return {key: known for key, known in keys.items() if lowered.count(key) > sum(map(text.count, known))}


def _next_type(kind: DataType, keys: Sequence[re.Match[str]]) -> DataType:
    """The type of the next value within one of this type, which has had these keys."""
    if kind[0] in ('list', 'map'):
        item: DataType = kind[-1]
        return item
    if kind[0] != 'struct' or not keys:
        return _OTHER
    name = _name_of(keys[-1])
    in_any_case = (member for spelled, member in kind[1].items() if spelled.lower() == name.lower())
    return kind[1].get(name) or next(in_any_case, _OTHER)


def _name_of(key: re.Match[str]) -> str:
    return key[1][1:-1]


def _cost(blocks: Sequence[bytes], keys: Collection[bytes]) -> int:
    return sum(map(len, blocks)) * len(keys)


def _as_json(name: str) -> bytes:
    return json.dumps(name, ensure_ascii=False).encode(errors='replace')
