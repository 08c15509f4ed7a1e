"""Infers the columns of a table from the batches that its query has held for lack of a plan."""

from __future__ import annotations

from functools import reduce

from ...graph.nodes import Source
from ...graph.query import ROWS, Query
from ...sql.api import NOT_GIVEN, SAMPLE_BYTES, merged_given
from .held_batches import HeldBatch
from .python_values import spelled_lines
from .schema import Schema


def sample_held(node: Query, side: int, schema: Schema, held: list[HeldBatch], has_ended: bool) -> bool:
    """Fills in the `schema` of table number `side`. Returns False if that needs more records."""
    data = b''.join(batch.lines for batch in held)
    schema.take_dialect(is_csv=any(batch.is_csv for batch in held))
    declared: dict[str, str] = {}
    for batch in held:
        declared.update(batch.declared_types)
    table = node.tables[side]
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    if dialect and dialect.layout:
        schema.take_layout(table, dialect.layout)

    last_line_end = data.find(b'\n', SAMPLE_BYTES)
    sample = data if last_line_end < 0 else data[: last_line_end + 1]
    sample_is_all = len(sample) == len(data)
    # JSON hides some Python types, such as Decimal and bytes (`python_values.py`).
    given = reduce(merged_given, (batch.given for batch in held), NOT_GIVEN)
    sample = spelled_lines(sample, given, NOT_GIVEN, are_changes=schema.form != ROWS)
    schema.detect_maps(node, table, sample)
    schema.sample(sample, declared, table.spelling, node.text, given, has_ended and sample_is_all)
    if schema.columns is None and not has_ended:
        return False
    if not held and dialect and dialect.found:  # a CSV file with a header but no rows
        schema.take_header(dialect.found)
    return True
