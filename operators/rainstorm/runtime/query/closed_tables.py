"""The rules for a *closed* table, whose columns a schema file lists (`api/schema_file.py`).

All its types are declared, so none widens. Any other field is left out with a note, whatever the query reads.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..._errors import UnsupportedError
from ...sql.api import FILENAME, sql_type
from .declarations import table_columns
from .schema import Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from ...graph.query import Query, TableInput
    from ...sql.api import Plan

# The fields of a `Schema` that describe its source and its sink, and owe nothing to a sample.
_FACTS = (
    'form',
    'followed',
    'key',
    'is_partitioned',
    'filename',
    'has_old_rows',
    'meanings',
    'is_versioned',
    'database',
    'is_sequential',
    'is_one_file',
    'copied',
    'loaded',
    'quoted_nulls',
)


def closed_schema(table: TableInput, schema: Schema, own_types: Mapping[str, str]) -> Schema:
    """`schema` with exactly the listed columns, and without any guess.

    Args:
        own_types: The types that the source declares, or that the job has stored. The listed ones override them, as any
            declaration does, so they only say how a duration or bytes are encoded.
    """
    columns = {name: own_types.get(name, kind) for name, kind in table.listed_columns.items()}
    if schema.filename == '':
        columns[FILENAME] = 'string'
    facts = {name: getattr(schema, name) for name in _FACTS}
    closed = Schema(**facts, has_values=table.has_values)
    closed.take_dialect(is_csv=schema.is_csv)
    closed.take_columns(columns)
    return closed


def continued_schemas(node: Query, stored: Sequence[Schema]) -> list[Schema]:
    """Copies of the stored schemas. The job may since have got a schema file, or an edited one."""
    return [
        closed_schema(table, schema, schema.columns or {}) if table.listed_columns else replace(schema)
        for table, schema in zip(node.tables, stored)
    ]


def listed_fields(plan: Plan) -> list[dict[str, str]]:
    return [spec.known_fields for spec in plan.inputs if spec.is_closed]


def close_inputs(node: Query, schemas: Sequence[Schema], plan: Plan) -> None:
    """Marks the plan's closed tables, and notes the listed types that the query overrides."""
    inputs = {spec.name: spec for spec in plan.inputs}
    for table, schema in zip(node.tables, schemas):
        if not table.listed_columns or table.name not in inputs:
            continue
        columns = table_columns(node, table, schema)
        inputs[table.name].is_closed = True
        inputs[table.name].known_fields = columns
        for name, listed in table.listed_columns.items():
            if (declared := sql_type(columns[name])) != sql_type(listed):
                plan.notes.append(
                    f'{name} of {table.name} is {sql_type(listed)} in the schema file, but the job declares it as '
                    f'{declared}, which applies; remove that declaration, or change the file'
                )


def foreign_header(table: TableInput, file: str, names: Sequence[str]) -> str:
    """The problem with a CSV file that has none of the listed columns, so that all its rows would be null; or ''."""
    listed = set(map(str.lower, table.listed_columns))
    if not listed or not listed.isdisjoint(map(str.lower, names)):
        return ''
    return (
        f'{file} has none of the columns in the schema file, but {", ".join(names)[:80]!r}; '
        'correct the data, or the format, delimiter, header or skip in the schema file'
    )


def check_header(table: TableInput, names: Sequence[str]) -> None:
    """Fails a running job at such a file."""
    if problem := foreign_header(table, f'a file of {table.name}', names):
        raise UnsupportedError(problem)
