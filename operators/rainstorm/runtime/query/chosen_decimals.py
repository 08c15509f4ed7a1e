"""Refuses a query over `csv(..., decimal := ',')` whose numbers would depend on the order of the rows.

The first rows of a file decide which columns are *chosen* for conversion. Prices such as `1.799` are thousands if no
`1.75` is among those rows, and `2,50` stays text if they have only points. So the values of each column that the query
reads are tallied as they were written (`formats/decimal_tally.py`). The tallies are part of the task's state, because
a resumed job would otherwise accept the rows that it has just refused.
"""

from __future__ import annotations

import csv
from contextlib import contextmanager
from functools import cache, partial

from ...formats.decimal_tally import SEPARATOR, Tally
from ...sql.api import casts_to_number
from ..context import UnsupportedError
from .rows import as_columns
from .schema import NUMBER_TYPES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..._table import Dialect
    from ...sql.api import Csv
    from .state import ViewState

    # A column's name, whether it is chosen, and the delimiter. Files that agree in these share a tally.
    Key = tuple[str, bool, str]

# The name of the tallies in the task's state.
_ENTRY = 'decimal tallies'
# Once this many values have confirmed the choice, a batch is not read again just to count more.
_ENOUGH_VALUES = 1000


class ChosenDecimals:
    """The check for one table. The package's reader leaves its tallies in an inbox of the dialect."""

    def __init__(self, state: ViewState, side: int, table: str, dialect: Dialect, sql: str) -> None:
        self._is_cast = cache(partial(casts_to_number, sql))
        self._state = state
        self._side = side
        self._table = table
        self._inboxes = dialect.tally_inboxes
        self._address = state.name, table
        self._inboxes[self._address] = {}

    @property
    def _stored(self) -> dict[Key, tuple[object, ...]]:
        return dict(self._state.task.data.get(_ENTRY, {}).get(self._table, {}))

    @property
    def _used(self) -> tuple[str, ...]:
        """The columns that the query reads, once it has been compiled."""
        plan = self._state.binding.plan
        return tuple(plan.used.get(self._table, ())) if plan else ()

    @contextmanager
    def reading_again(self) -> Iterator[None]:
        """What the package's reader reads meanwhile has been counted already."""
        inbox = self._inboxes.pop(self._address)
        try:
            yield
        finally:
            self._inboxes[self._address] = inbox

    def check_records(self) -> None:
        """Checks the rows that the package's reader has read since the last call."""
        inbox = self._inboxes[self._address]
        self._inboxes[self._address] = {}
        self._add(inbox)

    def check_text(self, blocks: list[bytes], layout: Csv) -> None:
        """Checks rows that have gone straight to DuckDB. That takes a second read, which most clean batches avoid."""
        stored = self._stored
        used = self._used
        marks_by_column = cache(lambda: _marks_by_column(blocks, layout))
        keys = {}
        for place, name in enumerate(layout.columns):
            is_chosen = place in layout.decimals
            key = name, is_chosen, layout.delimiter
            total = Tally(*stored.get(key, ()))
            if name not in used:
                continue
            marks = marks_by_column() if key in stored else None
            if marks is None or _may_matter(marks[place], total, is_chosen):
                keys[name] = key
        if not keys:
            return
        columns = self._state.view.written_columns(blocks, layout, list(keys), SEPARATOR)
        tallies = {}
        for key, values in zip(keys.values(), columns):
            tallies[key] = Tally()
            tallies[key].count(values)
        self._add(tallies)

    def _add(self, tallies: dict[Key, Tally]) -> None:
        stored = self._stored
        columns = self._used
        for (written_name, is_chosen, delimiter), tally in tallies.items():
            [name] = as_columns((written_name,), columns)
            if name in columns or self._state.binding.plan is None:
                key = name, is_chosen, delimiter[0]
                total = Tally(*stored.get(key, ()))
                total.add(tally)
                stored[key] = total.stored()
        for key, parts in stored.items():
            self._judge(key, Tally(*parts))
        if stored != self._stored:
            by_table = self._state.task.data.get(_ENTRY, {})
            self._state.task.put(_ENTRY, {**by_table, self._table: stored})

    def _is_number(self, name: str) -> bool:
        """Whether a column is a number, was one before it widened, or is cast to one."""
        schema = self._state.binding.schemas[self._side]
        if name in schema.ordered or name in schema.wider:
            return True
        plan = self._state.binding.plan
        for spec in plan.inputs if plan else ():
            if spec.name == self._table and NUMBER_TYPES.fullmatch(spec.columns.get(name, '')):
                return True
        return self._is_cast(name)

    def _judge(self, key: Key, tally: Tally) -> None:
        name, is_chosen, delimiter = key
        if name not in self._used:
            return
        number = tally.misread(is_chosen, delimiter)
        missed = None if is_chosen else tally.missed_comma(delimiter)
        if not number and missed and self._is_number(name):  # in a column of notes, 2,50 may stay as it was written
            number = missed
        if number:
            raise UnsupportedError(
                f'{self._table}: cannot tell what {number!r} in the column {name} means, because the values of that '
                f'column disagree; list the columns with decimal commas, as in csv(..., decimal := [{name!r}]), or use '
                "decimal := '.' if there are none"
            )


def _marks_by_column(blocks: list[bytes], layout: Csv) -> list[set[str]] | None:
    """What remains of each column's values if only points and commas are kept: '.,' of 1.234,5, and '' of 7.

    None if quotes or line breaks leave the columns unclear.
    """
    if layout.has_line_breaks:
        return None
    dropped = bytes(range(256)).translate(None, b'.,"\n' + layout.delimiter.encode())
    lines: set[bytes] = set()
    for block in blocks:
        lines.update(block.translate(None, dropped).splitlines())
    try:
        rows = list(csv.reader(map(bytes.decode, lines), delimiter=layout.delimiter, strict=True))
    except csv.Error:
        return None
    if len(rows) != len(lines) or set(map(len, rows)) != {len(layout.columns)}:
        return None
    return list(map(set, zip(*rows)))


def _may_matter(marks: set[str], total: Tally, is_chosen: bool) -> bool:
    """Whether values with these marks may contradict the choice, or are still needed to confirm it."""
    has_point = any(mark.lstrip(',') == '.' for mark in marks)
    has_comma = any(mark.lstrip('.') == ',' for mark in marks)
    if is_chosen:
        return has_point or (any(marks) and total.counts['comma'] < _ENOUGH_VALUES)
    return has_comma or (has_point and total.counts['point'] < _ENOUGH_VALUES)
