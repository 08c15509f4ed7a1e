"""The results that a sink writes at once."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from ..formats.values import JsonWriter
from .columns import arrow_table, column_names, completed_columns


class Batch:
    """The net effect of some results. Apply `truncates`, then `deletes`, then `rows`, all in one transaction.

    With a key, each key occurs at most once in `deletes` and `rows` together. A batch is never empty. RainStorm makes
    the batches of a job, and the constructor is for tests.

    Args:
        number: 1 for the first batch of the writer `context.id`, and then one more each time.
        rows: The rows to append or upsert, as dictionaries of Python values such as `Decimal` and `datetime`.
        deletes: The keys to delete, as dictionaries of the key's columns. A key may be absent from the table.
        truncates: Whether to delete all rows first.
        columns: The types that the job declares.
        is_continued: Whether it ends inside a transaction of the source, such as a large copy, which the next batch
            continues.
        replaces_columns: Whether `columns` are all that the table needs after this truncation, as in the new copy
            that follows a migration. The sink may then drop the others that it has created, and choose types afresh.
        moves: For a mirror, the old and the new key of each row whose key has changed, in their order. `deletes` and
            `rows` have the same effect, so only a sink that must keep the identity of a row needs them.
        is_maintained: Whether the table is a mirror or holds a changing query. Such a job fails if a row is rejected.

    Attributes:
        is_columnar: Its rows have arrived as columns, so `arrow()` costs little and `rows` much. Only a sink with
            `takes_arrow` gets such a batch. If it rejects a row of one, the same batch comes again as rows.

    Example:
        >>> from rainstorm.connectors import Batch
        >>> batch = Batch(1, [{'id': 7, 'name': 'tea'}], deletes=[{'id': 3}])
        >>> batch.columns, batch.lines
        ({'id': 'int64', 'name': 'string'}, [b'{"id": 7, "name": "tea"}'])
    """

    is_columnar = False

    def __init__(
        self,
        number: int,
        rows: Sequence[Any] = (),
        deletes: Sequence[Mapping[str, Any]] = (),
        truncates: bool = False,
        columns: Mapping[str, str] | None = None,
        is_continued: bool = False,
        replaces_columns: bool = False,
        moves: Sequence[tuple[Mapping[str, Any], Mapping[str, Any]]] = (),
        is_maintained: bool = False,
    ) -> None:
        self.number = number
        self.deletes = list(deletes)
        self.truncates = truncates
        self.is_continued = is_continued
        self.replaces_columns = replaces_columns
        self.moves = list(moves)
        self.is_maintained = is_maintained
        self._rows = rows
        self._declared = columns or {}

    @cached_property
    def rows(self) -> list[Any]:
        """The rows as dictionaries. A row may lack a column, which is then null."""
        return list(self._rows)

    @cached_property
    def lines(self) -> list[bytes]:
        """The same rows as JSON. A sink of messages saves time by using only these. One with `takes_arrow` has none."""
        return [JsonWriter().text(row).encode() for row in self.rows]

    @cached_property
    def columns(self) -> dict[str, str]:
        """The type of each column, in order. A later batch may have further columns, or wider types.

        A column that the job does not declare is `boolean`, `int64`, `double`, `string` or `json` by its values in this
        batch, or `null` if it has none.
        """
        rows = [*self.rows, *self.deletes]
        return completed_columns([*column_names(rows), *self._declared], self._declared, rows)

    def claim(self, owner: str | None) -> str | None:
        """Check that no other job has taken over the table. Call it in the transaction that writes the batch.

        The table stores one text for this, which all of its writers share. Pass that text, or None if there is none
        yet, and keep other writers from changing it before the commit. If the result is not None, store it in place of
        the old text, atomically with the rows. This raises `ConnectorError` if the job must no longer write.
        """
        return None

    def arrow(self) -> Any:
        """Return `rows` as a `pyarrow.Table`, with the `arrow_type` of each column."""
        return arrow_table(self.columns, self.rows)
