"""Measures a flush, and divides one that is too large for a single commit."""

from __future__ import annotations

from collections.abc import Mapping

from ..duckdb.database import Database
from ..duckdb.text import variable
from ..plan import RESULT
from .progress import FlushedRows, Progress
from .state import State
from .stores import total_size

# Rows of a fixed size are not measured if they fill at most this share of a part.
_UNMEASURED_SHARE = 1 / 64
# So few rows hardly ever need parts, and planning a statement for each store would take longer than reading them.
_FEW_ROWS = 10_000


def added_rows(state: State, counts: Mapping[str, int]) -> dict[str, int]:
    """How many rows the stores that are still needed have gained. `counts` has their rows before the flush."""
    grown = {name: store.count - counts[name] for name, store in state.stores.items() if store.count > counts[name]}
    return {name: count for name, count in grown.items() if not state.is_spent(name, state.progress)}


def is_small(database: Database, state: State, before: Progress, added: int, label_bytes: int, part_bytes: int) -> bool:
    """Whether one statement, the same in every flush, shows that `added` rows and the results fit in one part."""
    if added + state.progress.unreleased > _FEW_ROWS:
        return False
    sizes = [state.stores[RESULT].row_sizes(f'step > {variable(before.released)}', label_bytes)]
    for name, store in state.stores.items():
        if not (name == RESULT or store.is_transient or store.has_fixed_size):
            sizes.append(store.row_sizes(f'step > {variable(before.flushed)}'))
    fixed_bytes = added * max(store.row_bytes_min for store in state.stores.values())
    with state.keeping_plans():
        return bool(fixed_bytes + database.value(total_size(sizes)) <= part_bytes)


def divided(
    state: State, counts: Mapping[str, int], label_bytes: int | None, part_bytes: int
) -> dict[str, FlushedRows] | None:
    """The parts in which each store's new rows are logged. None if both those and the results fit in two parts.

    `label_bytes` is what the column names add to each result, or None if no results leave.
    """

    def size(name: str, start: int, count: int, extra: int = 0) -> int:
        store = state.stores[name]
        most = count * (store.row_bytes_min + extra)
        if store.has_fixed_size and most <= _UNMEASURED_SHARE * part_bytes:
            return most
        return store.size(f'rowid >= {variable(start)}', state.progress.parameters(), extra)

    added = added_rows(state, counts)
    sizes = {name: size(name, counts[name], count) for name, count in added.items()}
    if label_bytes is None:
        results = 0
    elif RESULT in sizes and not counts[RESULT]:  # the flush has added all of them
        results = sizes[RESULT] + label_bytes * added[RESULT]
    else:
        results = size(RESULT, 0, state.progress.unreleased, label_bytes)
    if max(sum(sizes.values()), results) <= 2 * part_bytes:
        return None
    per_part = {name: 1 + added[name] * part_bytes // size for name, size in sizes.items() if size}
    return {
        name: FlushedRows(counts[name], counts[name], store.count, per_part.get(name, 0))
        for name, store in state.stores.items()
    }
