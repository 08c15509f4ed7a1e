"""The tables that an edit puts into `timed()` for the first time.

Their watermark starts with the next row. The job has not noted the times of the earlier ones, so it cannot skip the
windows that lack them, as `partial_windows.py` otherwise does.
"""

from __future__ import annotations

from ..duckdb.text import default_alias
from ..plan import Input, Plan
from .store_graph import StoreGraph, output_store


def gains_event_time(old: Input, new: Input) -> bool:
    """A view inside timed() does not count, because no signature has its filter."""
    return not old.is_timed and new.time is not None and new.computed_time is None and not new.changing


def notes_on_event_time(running: Plan, plan: Plan, graph: StoreGraph, output: int) -> list[str]:
    """What that means for an output. `graph` is that of `plan`, and `running` has the same table numbers."""
    read = graph.tables(output_store(output))
    tables = [table for table in read if gains_event_time(running.inputs[table], plan.inputs[table])]
    if not tables:
        return []
    names = ', '.join(default_alias(plan.inputs[table].name) for table in sorted(tables))
    return [f'from now on it leaves out the late rows of {names}']
