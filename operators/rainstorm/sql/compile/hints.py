"""Reads the hints by which a query says how tasks should share it.

    /*+ EXCHANGE */           It may have any stages, even if it is followed. Each of the others implies that.
    /*+ BROADCAST(a, b) */    These tables are small, so each task of a join may have a whole copy.
    /*+ PARTITION(a, b) */    No change of these tables omits a column, so the tasks may divide their current rows.

A comment may have several, separated by commas or spaces.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..._dataclass import dataclass
from ..._patterns import lazy_pattern
from ..._warnings import WarningText, warning
from ..duckdb.text import default_alias
from ..plan import Input
from ..script.statements import comments_of

_HINT = lazy_pattern(r'[\s,]*(\w+)(?:\s*\(([^)]*)\))?')
_KNOWN_HINTS = 'EXCHANGE, BROADCAST(tables) and PARTITION(tables)'


@dataclass(frozen=True)
class Hints:
    """Tables are given by their numbers. There is a warning for each name that has no effect."""

    asks_for_exchanges: bool
    broadcast: frozenset[int]
    partitioned: frozenset[int]
    warnings: list[WarningText]


def read_hints(sql: str, inputs: Sequence[Input]) -> Hints:
    aliases = {number: default_alias(spec.name).lower() for number, spec in enumerate(inputs) if not spec.late_of}
    known = ', '.join(dict.fromkeys(aliases.values()))
    tables: dict[str, set[int]] = {'BROADCAST': set(), 'PARTITION': set()}
    named: list[tuple[str, str]] = []
    warnings = []
    asks_for_exchanges = False
    for kind, names in _written_hints(sql):
        if kind in tables and names:
            named += [(kind, name.strip()) for name in names.split(',')]
        elif kind == 'EXCHANGE':
            asks_for_exchanges = True
        else:
            warnings.append(warning('UNKNOWN_HINT', hint=kind, known=_KNOWN_HINTS))
    for kind, name in named:
        numbers = [number for number, alias in aliases.items() if alias == name.lower()]
        obstacles = [] if numbers else [f'the tables are called {known}']
        for number in numbers:
            if obstacle := kind == 'PARTITION' and _obstacle_to_partitioning(inputs[number]):
                obstacles.append(obstacle)
            else:
                tables[kind].add(number)
        warnings += [warning('HINT_NOT_APPLIED', hint=kind, table=name, obstacle=obstacle) for obstacle in obstacles]
    asks_for_exchanges |= bool(named)
    return Hints(asks_for_exchanges, frozenset(tables['BROADCAST']), frozenset(tables['PARTITION']), warnings)


def _written_hints(sql: str) -> Iterator[tuple[str, str | None]]:
    """The name of each in capitals, and what is inside its parentheses."""
    for comment in comments_of(sql):
        if comment.startswith('/*+'):
            position = len('/*+')
            while found := _HINT.match(comment, position):
                yield found[1].upper(), found[2]
                position = found.end()


def _obstacle_to_partitioning(spec: Input) -> str | None:
    if not spec.changing:
        return 'the table has no key and no changes, so no task keeps its current rows'
    if spec.is_timed or spec.history:
        return 'the query needs the order of all changes of that table'
    return None if spec.columns else 'the query reads no column of that table'
