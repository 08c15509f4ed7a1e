"""Finds the schema of a query's table from what the engine knows about its source, and from a sample.

The engine sends *facts* about each source. PostgreSQL and Parquet declare their types there. For CSV and JSON, the
fact `sample` is a range of bytes in `samples`, such as [0, 4096], and `further` has the same facts for other files.
"""

from __future__ import annotations

import io

from .._dataclass import asdict
from .._encoding import Unreadable
from .._files import Format, line_end_problem, pieces_of
from .._patterns import lazy_pattern
from .._table import Dialect, TableReader
from .._traits import traits_in
from ..graph.nodes import Source
from ..graph.query import CHANGES, OPTIONS, ROWS, Query
from ..graph.refusals import about_table
from ..runtime.query.closed_tables import closed_schema
from ..runtime.query.rows import as_columns, sample_of, values_of
from ..runtime.query.schema import Schema
from ..sql.api import (
    SAMPLE_BYTES,
    SqlError,
    json_meanings,
    with_guessed,
)
from .folders import add_partitions, unite_schemas, use_logged_columns
from .source_tables import row_types
from .stale_schemas import check_format, check_parquet

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import TableInput

    Head = dict[str, Any]

# DuckDB's intervals have no nanoseconds, and its decimals at most 38 digits.
_EXCEEDS_DUCKDB = lazy_pattern(r'\bduration\(|\bdecimal\((39|[4-9]\d|\d{3,}),')


class NewTable:
    """A table whose schema comes from the facts about its source."""

    def __init__(
        self, graph: Graph, node: Query, table: TableInput, sources: Mapping[str, Head], samples: bytes
    ) -> None:
        self.table = table
        self.facts = sources.get(graph.names[table.origin], {})
        with about_table(table.name):
            if table.expects_parquet:
                check_parquet(table, self.facts)
            if table.listed_format:
                check_format(table, self.facts, samples)
            self.schema = _schema(graph, node, table, sources, samples)
        if table.listed_columns:
            self.schema = closed_schema(table, self.schema, self.schema.columns or {})
            return
        if not table.has_lines:
            use_logged_columns(self.schema, self.facts)
        if isinstance(table.origin, Source):
            add_partitions(node, self.schema, self.facts)


def _schema(graph: Graph, node: Query, table: TableInput, sources: Mapping[str, Head], samples: bytes) -> Schema:
    upstream = [sources.get(graph.names[step], {}) for step in graph.upstream(table.node) if isinstance(step, Source)]
    schema = Schema(table.form, any(source.get('follow') for source in upstream))
    origin = table.origin
    if not isinstance(origin, Source):
        schema.has_old_rows = origin.kind == 'results' and not table.key and table.form == CHANGES
        return schema
    facts = sources.get(graph.names[origin], {})
    traits = traits_in(facts)
    if traits.changes == 'events' and facts['follow'] and not facts['envelope']:
        raise SqlError(f'{table.name} would miss the deletions of its table. Read it with rainstorm.changes().')
    if traits.changes == 'events' and facts['envelope']:
        schema.form = CHANGES
    schema.take_dialect(is_csv='csv' in facts)
    schema.is_partitioned = facts.get('isPartitioned', False)
    if schema.is_csv and not facts.get('declaresPoint'):
        schema.take_layout(table, facts['csv'])
    declared = row_types(facts, 'types', schema.form)
    schema.is_log = table.is_log = facts.get('isLog', False)
    table.not_null = ()  # an earlier `compile` frame may have described another source
    schema.has_values = schema.form == ROWS and facts.get('hasValues', False)
    if table.has_lines:
        _check_line_ends(table, facts, samples)
        schema.take_columns({'line': 'string'})
    elif declared and traits.types != 'loose':  # in which a column need not have a type
        _take_declared(table, schema, facts, declared)
    elif 'sample' in facts and table.listed_columns:
        _, types = _sample(table, schema, facts, samples)
        schema.take_columns(declared or types)
    elif 'sample' in facts:
        data, types = _sample(table, schema, facts, samples)
        schema.detect_maps(node, table, data)
        has_all = all(file.get('isAll') for file in _files(facts))
        is_whole = has_all and not facts['follow'] and len(data) < SAMPLE_BYTES
        schema.take_dialect(is_sqlite=traits.types == 'loose')
        schema.sample(data, declared or types, table.spelling, node.text, is_whole=is_whole)
        if schema.columns is None and schema.is_csv and not facts['follow']:
            schema.take_header(facts['csv']['names'])
        if traits.changes == 'events' and facts.get('key') and facts['isSole']:
            _take_key(table, schema, facts)
    return schema


def _files(facts: Head) -> list[Head]:
    """The facts about each file. Those about the source describe the first."""
    return [facts, *facts.get('further', ())]


def _check_line_ends(table: TableInput, facts: Head, samples: bytes) -> None:
    for file in _files(facts):
        if 'sample' not in file:
            continue
        text = samples[slice(*file['sample'])].decode('latin-1')
        name = table.name if file is facts else file['file']
        if problem := line_end_problem(text, name):
            raise SqlError(problem)


def _take_declared(table: TableInput, schema: Schema, facts: Head, declared: dict[str, str]) -> None:
    traits = traits_in(facts)
    schema.take_columns(declared)
    schema.meanings = facts.get('meanings', {})
    if traits.types != 'enforced':
        too_large = [name for name, kind in declared.items() if _EXCEEDS_DUCKDB.search(kind)]
        schema.types = with_guessed(schema.types, too_large)
    elif facts['isSole']:
        _take_key(table, schema, facts)
    if schema.form != ROWS:
        return
    if facts.get('isFolder'):
        unite_schemas(schema, facts)
    is_parquet = not traits.has_records
    if is_parquet:
        schema.meanings = {name: asdict(meaning) for name, meaning in json_meanings(schema.types.kinds).items()}


def _take_key(table: TableInput, schema: Schema, facts: Head) -> None:
    """Only PostgreSQL enforces that a primary key is never null, and only among the rows of one table."""
    schema.key = _key_of(table, facts)
    table.not_null = tuple(facts.get('notNull', schema.key))
    # The table of another query may have a null group.
    is_key_trusted = table.key or set(schema.key) <= set(table.not_null)
    lacks_key = not (schema.key and is_key_trusted)
    schema.has_old_rows = schema.form == CHANGES and lacks_key and facts.get('identity') is None


def _sample(table: TableInput, schema: Schema, facts: Head, samples: bytes) -> tuple[bytes, dict[str, str]]:
    """The rows of all sampled files, and the types that they declare."""
    data = b''
    types: dict[str, str] = {}
    names: tuple[str, ...] = ()  # of the CSV columns so far, whose spelling later files adopt
    for file in _files(facts):
        if layout := file.get('csv'):
            own = as_columns(tuple(layout['names']), names)
            file = {**file, 'csv': {**layout, 'names': own}}
            names = tuple(dict.fromkeys((*names, *own)))
        records = _records(file, samples[slice(*file['sample'])], schema.has_values)
        if schema.has_values:
            data += values_of(records).data
            continue
        rows, declared = sample_of(records, table, schema.form, schema.is_csv)
        data += rows
        types = {**declared, **types}
    return data, types


def _key_of(table: TableInput, facts: Head) -> list[str]:
    """The key of a PostgreSQL table. Its changes must report the old key, and no two rows may ever share one."""
    identity = facts.get('identity')
    key = list(table.key or identity or facts.get('key', ()))
    if hidden := [name for name in key if identity and name not in identity]:
        raise SqlError(
            f'{table.name} does not report the old value of the key {hidden[0]}. '
            'Leave out the key, or run ALTER TABLE ... REPLICA IDENTITY FULL.'
        )
    proofs = [unique for unique in facts.get('uniqueKeys', ()) if set(unique['columns']) <= set(key)]
    if proofs and all(unique['isDeferrable'] for unique in proofs):
        remedy = f'Name other unique columns with {OPTIONS["keys"]}.'
        if table.is_of_view:
            remedy = 'To follow a view of that table, recreate the key without DEFERRABLE.'
        problem = f'the key of {table.name} is deferrable, so two rows can share it within a transaction'
        raise SqlError(f'{problem}. {remedy}')
    return key


def _csv_records(layout: Head, text: str, is_all: bool) -> list[Any]:
    reader = TableReader(Dialect(decimal='.'), 'the source')
    reader.dialect.is_only_queried = True
    reader.delimiter = layout['delimiter']
    reader.decimals = layout['decimals']
    reader.name_columns(tuple(layout['names']))
    reader.header = layout.get('repeated', [])
    try:
        piece = reader.take(text, is_all)
    except Unreadable:
        # A writer may yet close the last quote. Otherwise the job reports the fault when it reads the source.
        return _csv_records(layout, text, False) if is_all else []
    return list(piece.records) if piece else []


def _records(facts: Head, sample: bytes, has_values: bool = False) -> list[Any]:
    """The records at the beginning of a source. The sample may end inside one."""
    if not facts['isAll'] and b'\n' in sample:
        sample = sample[: sample.rfind(b'\n') + 1]
    if layout := facts.get('csv'):
        return _csv_records(layout, sample.decode('utf-8', 'replace'), facts['isAll'])
    text = sample.decode('utf-8', 'surrogateescape')
    if has_values and not facts.get('hasItems'):
        return text.split('\n')
    from .._json_values import is_spread, values_in

    records: list[Any] = []
    try:
        if has_values or (not facts['isAll'] and is_spread(text, False)):
            pieces = values_in(iter([text]), 1, 'the source', not facts['isAll'], has_values)
        else:
            pieces = pieces_of(io.BytesIO(sample), 'the source', Format('jsonl', 'utf-8'))
        for piece in pieces:
            records += piece.records
    except Unreadable:
        pass  # the job reports the fault when it reads the source
    return records
