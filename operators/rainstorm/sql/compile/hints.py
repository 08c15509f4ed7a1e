"""Reads the hints by which a query says how tasks should share it.

    /*+ EXCHANGE */           It may have any stages, even if it is followed. Each of the others implies that.
    /*+ BROADCAST(a, b) */    These tables are small, so each task of a join may have a whole copy.
    /*+ PARTITION(a, b) */    No change of these tables omits a column, so the tasks may divide their current rows.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..._dataclass import dataclass
from ..._patterns import lazy_pattern
from ..duckdb.text import default_alias
from ..plan import Input

# Quoted text and line comments come first, so that neither is taken for a hint.
_NO_HINT = r"""'[^']*'|"[^"]*"|--[^\n]*"""
_HINT = lazy_pattern(rf'{_NO_HINT}|/\*\+\s*(?:(EXCHANGE)|(BROADCAST|PARTITION)\s*\(([^)]*)\))\s*\*/', re.IGNORECASE)


@dataclass(frozen=True)
class Hints:
    """Tables are given by their numbers. There is a warning for each name that has no effect."""

    asks_for_exchanges: bool
    broadcast: frozenset[int]
    partitioned: frozenset[int]
    warnings: list[str]


def read_hints(sql: str, inputs: Sequence[Input]) -> Hints:
    aliases = {number: default_alias(spec.name).lower() for number, spec in enumerate(inputs) if not spec.late_of}
    known = ', '.join(dict.fromkeys(aliases.values()))
    found = [hint for hint in _HINT.findall(sql) if any(hint)]
    named = [(kind.upper(), name.strip()) for _, kind, names in found if kind for name in names.split(',')]
    tables: dict[str, set[int]] = {'BROADCAST': set(), 'PARTITION': set()}
    warnings = []
    for kind, name in named:
        numbers = [number for number, alias in aliases.items() if alias == name.lower()]
        obstacles = [] if numbers else [f'the tables are called {known}']
        for number in numbers:
            if obstacle := kind == 'PARTITION' and _obstacle_to_partitioning(inputs[number]):
                obstacles.append(obstacle)
            else:
                tables[kind].add(number)
        warnings += [f'the hint {kind}({name}) has no effect, because {obstacle}' for obstacle in obstacles]
    return Hints(bool(found), frozenset(tables['BROADCAST']), frozenset(tables['PARTITION']), warnings)


def _obstacle_to_partitioning(spec: Input) -> str | None:
    if not spec.changing:
        return 'the table has no key and no changes, so no task keeps its current rows'
    if spec.is_timed or spec.history:
        return 'the query needs the order of all changes of that table'
    return None if spec.columns else 'the query reads no column of that table'
