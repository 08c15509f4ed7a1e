"""Drops the spaces of each `SpacedField` (`formats/leading_spaces.py`), unless its column is text."""

from __future__ import annotations

import json

from ...formats.leading_spaces import SpacedField, note_space
from ...graph.nodes import Source
from ...sql.api import CSV_OBJECTS, Plan, Spelling, infer_columns

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...graph.query import TableInput


def trim_fields(rows: Sequence[dict[str, Any]], types: Mapping[str, str], spelling: Spelling) -> list[str]:
    """Returns the columns that keep their spaces. One that `types` lacks is judged by these rows."""
    spaced = {name for row in rows for name, value in row.items() if type(value) is SpacedField}
    texts = {name for name in spaced if types.get(name) == 'string'}
    if undecided := spaced.difference(types):
        lines = [json.dumps({name: _trimmed(row.get(name)) for name in undecided}) for row in rows]
        inferred, doubts = infer_columns('\n'.join(lines).encode(), CSV_OBJECTS, spelling)
        without_values = {name for name, example in doubts.items() if not example}
        texts.update(name for name in undecided - without_values if inferred.get(name) == 'string')
    for name in spaced - texts:
        for row in rows:
            if name in row:
                row[name] = _trimmed(row[name])
    return sorted(texts)


def _trimmed(value: object) -> object:
    return (value.lstrip(' ') or None) if type(value) is SpacedField else value


def note_spaces(columns: Sequence[str], table: TableInput, plan: Plan | None) -> None:
    """Mentions those columns that the query may read, unless the user has declared the delimiter."""
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    if dialect is None or dialect.delimiter is not None:
        return
    for name in columns:
        if plan is None or name in plan.used[table.name]:
            note_space(name)
