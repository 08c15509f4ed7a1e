"""Infers the columns of a table from the batches that its query has held for lack of a plan."""

from __future__ import annotations

from functools import reduce

from ...graph.nodes import Source
from ...graph.query import ROWS, Query
from ...sql.api import NOT_GIVEN, merged_given
from .held_batches import given_of
from .python_values import spelled_lines
from .schema import SAMPLE_BYTES, Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def sample_held(node: Query, side: int, schema: Schema, held: list[tuple[Any, ...]], has_ended: bool) -> bool:
    """Completes `schema`. False if that needs more records."""
    data = b''.join(lines for _, lines, *_ in held)
    declared: dict[str, str] = {}
    schema.is_csv = False
    for _, _, is_csv, types, *_ in held:
        declared.update(types)
        if is_csv:
            schema.is_csv = True
    table = node.tables[side]
    origin = table.origin
    if isinstance(origin, Source) and origin.form.dialect and origin.form.dialect.layout:
        schema.take_layout(table, origin.form.dialect.layout)
    last_line_end = data.find(b'\n', SAMPLE_BYTES)
    sample = data if last_line_end < 0 else data[: last_line_end + 1]
    sample_is_all = len(sample) == len(data)
    given = reduce(merged_given, map(given_of, held), NOT_GIVEN)
    sample = spelled_lines(sample, given, NOT_GIVEN, schema.form != ROWS)
    schema.detect_maps(node, table, sample)
    schema.sample(sample, declared, table.spelling, node.text, given, has_ended and sample_is_all)
    if schema.columns is None and not has_ended:
        return False
    if not held and isinstance(origin, Source) and origin.form.dialect and origin.form.dialect.found:
        schema.take_header(origin.form.dialect.found)
    return True
