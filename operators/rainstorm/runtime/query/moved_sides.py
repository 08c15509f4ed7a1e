"""Renumbers what the task of a query has stored about its tables, after an edit has added, removed or reordered some.

A table's *side* is its number in the query.
"""

from __future__ import annotations

from ..._patterns import lazy_pattern

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from .state import ViewState

# The entries of the task that are dictionaries by side, that have a side in their name, or that list sources.
_BY_SIDE = ('empty columns', 'column history', 'arriving versions', 'complete versions', 'held versions', 'topics')
_NAMED_BY_SIDE = lazy_pattern(r'(needs text|number length) (\d+)')
_OF_SOURCES = ('open', 'snapshot')


def move_sides(state: ViewState, previous: Sequence[int | None], sources: Collection[str]) -> None:
    """`previous` has the side that each table had, or None. `sources` names the sources that remain."""
    task = state.task
    sides = {old: new for new, old in enumerate(previous) if old is not None}
    renamed = {}
    for name, value in list(task.data.items()):
        if name == 'ended':
            task.put(name, frozenset(sides[side] for side in value if side in sides))
        elif name in _BY_SIDE:
            task.put(name, {sides[side]: entry for side, entry in value.items() if side in sides})
        elif name in _OF_SOURCES:
            task.put(name, frozenset(value).intersection(sources))
        elif found := _NAMED_BY_SIDE.match(name):
            task.delete(name)
            if int(found[2]) in sides:
                renamed[f'{found[1]} {sides[int(found[2])]}{name[found.end() :]}'] = value
    for name, value in renamed.items():
        task.put(name, value)
