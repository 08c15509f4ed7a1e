"""Answers the `compile` frame, in which the engine says what it knows about the sources of a new job."""

from __future__ import annotations

import io
import json
import re
from contextlib import suppress
from dataclasses import asdict, replace

from .._encoding import Unreadable
from .._files import Format, line_end_problem, pieces_of
from .._json_values import is_spread, values_in
from .._table import Dialect, TableReader
from ..formats.data_types import parse_type
from ..graph.nodes import Map, Source
from ..graph.query import CHANGES, MESSAGES, OPTIONS, ROWS, Query, QueryOutput
from ..runtime.query.binding import Binding
from ..runtime.query.declarations import declared_types, types_of_unguessed
from ..runtime.query.plan_summary import summary_of
from ..runtime.query.planning import compile_known
from ..runtime.query.preview import preview_members
from ..runtime.query.result_form import ResultReaders
from ..runtime.query.rows import as_columns, sample_of, values_of
from ..runtime.query.schema import SAMPLE_BYTES, Schema
from ..runtime.query.type_choices import compile_choosing
from ..sql.api import (
    FILENAME,
    Plan,
    SqlError,
    awaited_tables,
    can_convert,
    default_alias,
    find_tables,
    is_number,
    is_row_by_row,
    json_meanings,
    outline_of,
)
from .folders import add_filename, add_logged_columns, add_partitions, unite_schemas, unknown_name, warnings_of_missing
from .lookup_tables import add_lookup_facts, lookups_of
from .query_edits import as_next_revision, is_same_edit, with_earlier_columns
from .sink_types import apply_sink_types, find_loaded_columns, keep_sink_types
from .source_tables import apply_registered_types, row_types, source_tables
from .timed_changes import add_order_facts, timed_changes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import TableInput

    Head = dict[str, Any]

# DuckDB's intervals have no nanoseconds, and its decimals at most 38 digits.
_EXCEEDS_DUCKDB = re.compile(r'\bduration\(|\bdecimal\((39|[4-9]\d|\d{3,}),')


def compile_queries(graph: Graph, head: Head, samples: bytes) -> Head:
    """The members of the `compiled` frame.

    A query in `stored` keeps the columns that were found for it. Unless it has been edited, it also keeps its plan,
    because its state fits only the statements that made it, and this release may generate others.
    """
    bindings: dict[Any, Binding] = {}
    digests: dict[Any, str] = {}
    try:
        for node in (one for one in graph.nodes if isinstance(one, Query)):
            name = graph.names[node]
            stored = Binding.decode(head['stored'][name]) if name in head['stored'] else None
            sinks, keeps_rows = head.get('sinks', {}), stored is not None and stored.keeps_rows
            node.result_readers = ResultReaders(graph, node, sinks, keeps_rows)
            node.stored_edition = stored.stored_edition if stored else None
            if stored and _has_tables(node, stored):
                schemas, fresh = [replace(one) for one in stored.schemas], []
                keep_sink_types(graph, node, schemas)
                if 'edit' in head:
                    _add_later_fields(graph, node, schemas, head['sources'], samples)
            elif stored and 'edit' in head:
                raise SqlError(f'{name} would read other tables.')
            else:
                fresh = [_NewTable(graph, node, table, head['sources'], samples) for table in node.tables]
                schemas = [one.schema for one in fresh]
                add_lookup_facts(graph, node, schemas, head['sources'])
                add_order_facts(graph, node, schemas, head['sources'])
                apply_registered_types(graph, node, schemas, head['sources'])
                apply_sink_types(graph, node, schemas, head.get('sinkTypes', {}))
                find_loaded_columns(graph, node, schemas)
            requests = [one for one in head.get('wider', ()) if one.get('step') == name]
            for table, schema in zip(node.tables, schemas):
                for request in (one for one in requests if one['table'] == table.name):
                    for column, kind in request['columns']:
                        schema.widen({column: kind})
                if table.origin in bindings and (plan := bindings[table.origin].plan):
                    schema.follow(plan)
            _check_watermarks(node, schemas)
            is_unedited = head.get('digests', {}).get(name) == node.digest
            if stored and head.get('digests', {}).get(name) == node.digest_with({}, types_of_unguessed(node, stored)):
                stored.untyped = node.untyped_digest  # which earlier releases did not store
            dropped = head.get('edit', {}).get('dropped', ())
            if stored and is_unedited and stored.has_schemas(schemas) and not dropped:
                bindings[node] = stored
                continue
            lateness = {table.name: table.clock.late for table in node.tables if table.clock and table.has_own_clock}
            bindings[node] = Binding(schemas, _compile(node, schemas, fresh), node.untyped_digest, lateness=lateness)
            if stored:
                bindings[node].edition = stored.stored_edition
            if bindings[node].plan is None and not keeps_rows:
                bindings[node].sinks = sinks
            _check_clock(graph, node, bindings[node], head['sources'])
            _check_idle(node, bindings[node])
            if stored and not dropped and stored.has_schemas(schemas) and _converts_later(node, stored, bindings[node]):
                bindings[node], digests[node] = stored, head['digests'][name]
            elif stored and ('edit' in head or is_same_edit(stored, bindings[node])):
                bindings[node] = as_next_revision(stored, bindings[node], head['digests'][name], dropped)
    except SqlError as error:
        message = node.as_written(str(error))
        return {'queries': [], 'error': message, **({'unknown': name} if (name := unknown_name(error)) else {})}
    last = list(bindings.values())[-1].plan if bindings else None
    return {
        'namedFiles': [
            graph.names[table.origin]
            for node, binding in bindings.items()
            for table, schema in zip(node.tables, binding.schemas)
            if schema.filename == ''
        ],
        **({'resultTypes': last.columns} if last and last.append_only and not last.outputs else {}),
        'queries': [
            {
                'step': graph.names[node],
                'digest': digests.get(node, node.digest),
                'binding': binding.encode(),
                'reads': _reads(graph, node, binding),
                **({'declaredNumbers': numbers} if (numbers := _declared_numbers(graph, node, binding)) else {}),
                **({'identities': found} if (found := _identities(graph, node, binding)) else {}),
                **({'changesOf': steps} if (steps := _steps_with_changes(graph, node, binding)) else {}),
                **({'hasChangesFromSteps': True} if _has_changes_from_steps(graph, node, binding, head) else {}),
                **({'callsFunctions': True} if node.python_functions else {}),
                **({'tableClocks': clocks} if (clocks := _table_clocks(graph, node, binding)) else {}),
                'projections': _projections(graph, node, with_earlier_columns(binding)),
                **source_tables(graph, node, with_earlier_columns(binding), head['sources']),
                **lookups_of(graph, node, binding),
                **timed_changes(graph, node, binding.schemas),
                'plan': binding.plan and summary_of(binding.plan, _output_names(graph, node), _copied_views(node)),
                **({'viewPaths': [view['path'] for view in node.expansion.views.values()]} if node.expansion else {}),
                **(preview_members(node, binding, _output_names(graph, node)) if head.get('isPreview') else {}),
                'partitioning': _partitioning(graph, node, binding),
                **({'upserts': topics} if (topics := _upserts(graph, node)) else {}),
                **({'hasClock': True} if _has_moving_clock(node, binding) else {}),
                **({'isEdited': True} if binding.revision else {}),
                **({'isScript': True} if node.is_script else {}),
                **({'mayChange': True} if binding.plan is None and _may_change(node, binding) else {}),
            }
            for node, binding in bindings.items()
        ],
    }


def _has_tables(node: Query, stored: Binding) -> bool:
    """Whether the stored schemas describe the query's tables. An edit may declare another form for those of steps."""
    return len(stored.schemas) == len(node.tables) and all(
        schema.form == table.form for table, schema in zip(node.tables, stored.schemas) if isinstance(table.origin, Map)
    )


def _add_later_fields(graph: Graph, node: Query, schemas: list[Schema], sources: Head, samples: bytes) -> None:
    """The engine samples the sources again if an edit names a field that the first samples lacked."""
    for table, schema in zip(node.tables, schemas):
        if schema.columns and schema.is_inferred and 'sample' in sources.get(graph.names[table.origin], {}):
            found = _NewTable(graph, node, table, sources, samples).schema.columns or {}
            named = (name for name in found if name not in schema.columns and name.lower() in node.text.lower())
            schema.widen({name: found[name] for name in named})


class _NewTable:
    """A table whose schema comes from the facts about its source."""

    def __init__(
        self, graph: Graph, node: Query, table: TableInput, sources: Mapping[str, Head], samples: bytes
    ) -> None:
        self.table, self.facts = table, sources.get(graph.names[table.origin], {})
        self.fields: dict[str, set[str]] = {}  # by sampled file, where the engine does not warn of missing ones
        self.schema = _schema(graph, node, table, sources, samples, self.fields)
        if not table.has_lines:
            add_logged_columns(self.schema, self.facts)
        if isinstance(table.origin, Source):
            add_partitions(node, self.schema, self.facts)


def _compile(node: Query, schemas: list[Schema], tables: list[_NewTable]) -> Plan | None:
    plan = compile_choosing(node, schemas, lambda: _compile_with_filename(node, schemas, tables))
    for one in tables:
        if plan is not None and len(one.fields) > 1:
            virtual = {FILENAME, *(partition['name'] for partition in one.facts['partitions'])}
            read = [name for name in plan.used[one.table.name] if name not in virtual]
            plan.warnings += warnings_of_missing(one.fields, read)
    return plan


def _compile_with_filename(node: Query, schemas: list[Schema], tables: list[_NewTable]) -> Plan | None:
    """A table has `filename` only if the query names it."""
    try:
        return compile_known(node, schemas)
    except SqlError as error:
        is_named = unknown_name(error).lower() == FILENAME
        if not (is_named and sum(add_filename(one.table, one.schema, one.facts) for one in tables)):
            raise
    return compile_known(node, schemas)


def _output_names(graph: Graph, node: Query) -> list[str]:
    """An output goes by the name of its first sink or step."""
    outputs = [one for one, _ in graph.consumers[node] if isinstance(one, QueryOutput)]
    return [graph.names[graph.consumers[one][0][0]] for one in outputs]


def _copied_views(node: Query) -> list[str | None] | None:
    """For each output, the path of the view whose rows it has. None unless the query follows a view."""
    if node.expansion is None:
        return None
    return [name and node.expansion.views[name]['path'] for name in outline_of(node.text).copied_views]


def _converts_later(node: Query, stored: Binding, edited: Binding) -> bool:
    """Whether only the declared types have changed, so that the task can convert the state of the stored plan."""
    if stored.untyped != edited.untyped:
        return False
    if stored.plan is None or edited.plan is None:
        return stored.plan is None
    if stored.plan.fingerprint == edited.plan.fingerprint:
        return False
    has_same_types = [one.columns for one in stored.plan.inputs] == [one.columns for one in edited.plan.inputs]
    return has_same_types or can_convert(node.text, stored.plan, edited.plan, only_numbers=False)


def _partitioning(graph: Graph, node: Query, binding: Binding) -> Head:
    """The key by which several tasks can share the query, or the obstacle."""
    before = graph.upstream(node)
    others = [one for one in graph.nodes if one not in before]
    if binding.plan is None:
        return {'obstacle': 'the columns of its tables are unknown until rows arrive'}
    if binding.revision:
        return {'obstacle': 'it has been edited with --from-now'}
    if sum(isinstance(one, Query) for one in graph.nodes) > 1:
        return {'obstacle': 'its file has another query'}
    if any(not one.inputs or not {node, *others}.issuperset(one.inputs) for one in others):
        return {'obstacle': 'its file has a stream that does not pass through it'}
    found = binding.plan.partitioning
    return {'obstacle': binding.plan.obstacle} if found is None else {'key': found.key}


def _check_watermarks(node: Query, schemas: list[Schema]) -> None:
    """Only a `Timed` node has a watermark for each partition. An earlier release gave none to changes."""
    names = [one.name for one, schema in zip(node.tables, schemas) if schema.is_partitioned and not one.node.is_timed]
    for table in find_tables(node.text) if names else ():
        if table.time is not None and table.name in names:
            raise SqlError(
                f'the job began without a watermark for each partition of {table.name}, so the changes of a slower '
                'partition would be late. Start over with --restart.'
            )


def _has_moving_clock(node: Query, binding: Binding) -> bool:
    is_followed = any(schema.followed for schema in binding.schemas)
    return is_followed and (node.reads_clock if binding.plan is None else binding.plan.has_clock)


def _check_clock(graph: Graph, node: Query, binding: Binding, sources: Mapping[str, Head]) -> None:
    """Only a source reports how far it has been read."""
    facts = (sources.get(graph.names[one], {}) for one in graph.upstream(node) if isinstance(one, Source))
    if _has_moving_clock(node, binding) and any(one.get('isStage') and one['follow'] for one in facts):
        raise SqlError(
            'now() cannot be used on the followed results of another stage, because its clock could run ahead of '
            'them. Let the query read the source itself, or put the earlier steps into the same Python file.'
        )


def _check_idle(node: Query, binding: Binding) -> None:
    """A clock that waits for a watermark would stop whenever that source is silent."""
    awaited = awaited_tables(binding.plan) if binding.plan else []
    for table, schema in zip(node.tables, binding.schemas):
        if table.name in awaited and schema.followed and table.needs_rows_to_advance:
            raise SqlError(
                f'a result depends on now() and on rows that wait for the watermark of {default_alias(table.name)}, '
                "so now() would stop while that source is silent. Give its timed() an idle time, such as idle := '1m'."
            )


def _may_change(node: Query, binding: Binding) -> bool:
    """Whether a query that has no plan yet may retract results."""
    if not any(schema.followed for schema in binding.schemas):
        return False
    is_changing = (
        schema.form != ROWS or table.key or (isinstance(table.origin, Query) and schema.columns is None)
        for table, schema in zip(node.tables, binding.schemas)
    )
    return any(is_changing) or not is_row_by_row(node.text)


def _reads(graph: Graph, node: Query, binding: Binding) -> dict[str, dict[str, str]]:
    """Without a plan, any column may be read."""
    reads: dict[str, dict[str, str]] = {graph.names[one]: {} for one in graph.upstream(node) if isinstance(one, Source)}
    for table, schema in zip(node.tables, binding.schemas):
        if isinstance(table.origin, Source) and schema.columns and not schema.is_inferred:
            used = binding.plan.used[table.name] if binding.plan else schema.columns
            reads[graph.names[table.origin]].update(item for item in schema.columns.items() if item[0] in used)
    return reads


def _declared_numbers(graph: Graph, node: Query, binding: Binding) -> dict[str, dict[str, str]]:
    """For each followed source of changes, the columns that are declared as another number than it has."""
    found: dict[str, dict[str, str]] = {}
    for table, schema in zip(node.tables, binding.schemas):
        if isinstance(table.origin, Source) and schema.followed and schema.form == CHANGES and not schema.is_inferred:
            for name, kind in declared_types(node, table, schema).items():
                if (schema.columns or {}).get(name, kind) != kind and is_number(parse_type(kind)):
                    found.setdefault(graph.names[table.origin], {})[name] = kind
    return found


def _identities(graph: Graph, node: Query, binding: Binding) -> dict[str, list[str]]:
    """For each source of changes, the columns by which the query finds the old row. Without a key, there are none."""
    return {
        graph.names[table.origin]: schema.key
        for table, schema in zip(node.tables, binding.schemas)
        if isinstance(table.origin, Source) and (schema.key or schema.has_old_rows)
    }


def _steps_with_changes(graph: Graph, node: Query, binding: Binding) -> list[str]:
    tables = [(table.node, schema.form) for table, schema in zip(node.tables, binding.schemas)]
    with_rows = {step for step, form in tables if form != CHANGES}
    steps = {step for step, _ in tables if isinstance(step, Map) and not step.is_hidden}
    return sorted(graph.names[step] for step in steps if step not in with_rows)


def _has_changes_from_steps(graph: Graph, node: Query, binding: Binding, head: Head) -> bool:
    """An earlier stage of a job file counts as a step."""
    tables = zip(node.tables, binding.schemas)
    waiting = [table.node for table, schema in tables if schema.form != ROWS and not table.takes_inserts]
    while waiting:
        step = waiting.pop()
        if isinstance(step, Source) and head['sources'].get(graph.names[step], {}).get('isStage'):
            return True
        if isinstance(step, (Source, Query)):
            continue
        if not step.is_hidden and step.kind not in ('timed', 'union', 'late'):
            return True
        waiting.extend(step.inputs)
    return False


def _table_clocks(graph: Graph, node: Query, binding: Binding) -> list[str]:
    tables = (table for table, schema in zip(node.tables, binding.schemas) if schema.form == CHANGES)
    return [graph.names[one.node] for one in tables if one.has_own_clock and one.has_idle]


def _upserts(graph: Graph, node: Query) -> list[str]:
    topics = [table for table in node.tables if table.form == MESSAGES and isinstance(table.stream, Source)]
    return [graph.names[one.stream] for one in topics if graph.sole_consumer(one.stream) in (node, one.clock or node)]


def _projections(graph: Graph, node: Query, binding: Binding) -> dict[str, list[str]]:
    """For each source whose rows only this query reads, the columns that it needs. A record has at least one."""
    return {
        graph.names[table.node]: binding.plan.used[table.name] or list(schema.columns)[:1]
        for table, schema in zip(node.tables, binding.schemas)
        if binding.plan and schema.columns and schema.form == ROWS
        if isinstance(table.node, Source) and graph.sole_consumer(table.node) is node
    }


def _schema(
    graph: Graph,
    node: Query,
    table: TableInput,
    sources: Mapping[str, Head],
    samples: bytes,
    fields: dict[str, set[str]],
) -> Schema:
    upstream = [sources.get(graph.names[one], {}) for one in graph.upstream(table.node) if isinstance(one, Source)]
    schema = Schema(table.form, any(one.get('follow') for one in upstream))
    origin = table.origin
    if not isinstance(origin, Source):
        return schema
    facts = sources.get(graph.names[origin], {})
    if facts.get('connector') == 'postgres' and facts['follow'] and not facts['envelope']:
        raise SqlError(f'{table.name} would miss the deletions of its table. Read it with rainstorm.changes().')
    if facts.get('connector') == 'postgres' and facts['envelope']:
        schema.form = CHANGES
    schema.is_csv, schema.is_partitioned = 'csv' in facts, facts.get('isPartitioned', False)
    if schema.is_csv:
        schema.take_layout(table, facts['csv'])
    declared = row_types(facts, 'types', schema.form)
    schema.is_log = table.is_log = facts.get('isLog', False)
    schema.has_values = schema.form == ROWS and facts.get('hasValues', False)
    if table.has_lines:
        for file in (one for one in (facts, *facts.get('further', ())) if 'sample' in one):
            text = samples[slice(*file['sample'])].decode('latin-1')
            if problem := line_end_problem(text, table.name if file is facts else file['file']):
                raise SqlError(problem)
        schema.columns = {'line': 'string'}
    elif declared and facts.get('connector') != 'sqlite':  # in which a column need not have a type
        schema.columns, schema.meanings = declared, facts.get('meanings', {})
        # Only PostgreSQL enforces that a primary key is never null, and only among the rows of one table.
        if facts.get('connector') == 'postgres' and facts['isSole']:
            schema.key = _key_of(table, facts)
            table.not_null = tuple(facts.get('notNull', schema.key))
            # The table of another query may have a null group.
            lacks_key = not schema.key or not (table.key or set(schema.key) <= set(table.not_null))
            schema.has_old_rows = schema.form == CHANGES and lacks_key and facts.get('identity') is None
        if facts.get('connector') != 'postgres':
            schema.guessed = [name for name, kind in declared.items() if _EXCEEDS_DUCKDB.search(kind)]
        if facts.get('isFolder') and schema.form == ROWS:
            unite_schemas(schema, facts)
        if facts.get('connector') not in ('postgres', 'kafka') and schema.form == ROWS:  # Parquet
            schema.meanings = {name: asdict(one) for name, one in json_meanings(schema.columns).items()}
    elif 'sample' in facts:
        data, types = _sample(table, schema, facts, samples, fields)
        schema.detect_maps(node, table, data)
        if schema.has_values:
            fields.clear()
        has_all = all(file.get('isAll') for file in (facts, *facts.get('further', ())))
        is_whole = has_all and not facts['follow'] and len(data) < SAMPLE_BYTES
        schema.sample(data, declared or types, table.spelling, node.text, is_whole=is_whole)
        if schema.columns is None and schema.is_csv and not facts['follow']:
            schema.take_header(facts['csv']['names'])
    return schema


def _sample(
    table: TableInput, schema: Schema, facts: Head, samples: bytes, fields: dict[str, set[str]]
) -> tuple[bytes, dict[str, str]]:
    """The rows of all sampled files, and the types that they declare. Notes the names in each file in `fields`."""
    data, types, names = b'', dict[str, str](), tuple[str, ...]()
    for file in (facts, *facts.get('further', ())):
        if layout := file.get('csv'):
            own = as_columns(tuple(layout['names']), names)
            file, names = {**file, 'csv': {**layout, 'names': own}}, tuple(dict.fromkeys((*names, *own)))
        records = _records(file, samples[slice(*file['sample'])], schema.has_values)
        if schema.has_values:
            data += values_of(records).data
            continue
        rows, declared = sample_of(records, table, schema.form, schema.is_csv)
        data, types = data + rows, {**declared, **types}
        is_known = facts['follow'] if layout else file['isAll'] and schema.form == ROWS
        if is_known and facts.get('further') and not file.get('isPicked'):
            fields[file['file']] = _names_in(rows)
    return data, types


def _names_in(rows: bytes) -> set[str]:
    names: set[str] = set()
    for line in rows.splitlines():
        with suppress(ValueError, RecursionError):  # the line fails again when the job reads it
            names.update(map(str.lower, row) if isinstance(row := json.loads(line), dict) else ())
    return names


def _key_of(table: TableInput, facts: Head) -> list[str]:
    """The key of a PostgreSQL table. Its changes must report the old key, and no two rows may ever share one."""
    identity = facts.get('identity')
    key = list(table.key or identity or facts.get('key', ()))
    if hidden := [name for name in key if identity and name not in identity]:
        raise SqlError(
            f'{table.name} does not report the old value of the key {hidden[0]}. '
            'Leave out the key, or run ALTER TABLE ... REPLICA IDENTITY FULL.'
        )
    proofs = [one for one in facts.get('uniqueKeys', ()) if set(one['columns']) <= set(key)]
    if proofs and all(one['isDeferrable'] for one in proofs):
        remedy = f'Name other unique columns with {OPTIONS["keys"]}.'
        if table.is_of_view:
            remedy = 'To follow a view of that table, recreate the key without DEFERRABLE.'
        problem = f'the key of {table.name} is deferrable, so two rows can share it within a transaction'
        raise SqlError(f'{problem}. {remedy}')
    return key


def _records(facts: Head, sample: bytes, has_values: bool = False) -> list[Any]:
    """Those of the beginning of a source, which may end inside a record."""
    sample = sample if facts['isAll'] else sample[: sample.rfind(b'\n') + 1] or sample
    if layout := facts.get('csv'):
        reader = TableReader(Dialect(), 'the source')
        reader.delimiter, reader.decimals = layout['delimiter'], layout['decimals']
        reader.name_columns(tuple(layout['names']))
        reader.header = layout.get('repeated', [])
        piece = reader.take(sample.decode('utf-8', 'replace'), facts['isAll'])
        return list(piece.records) if piece else []
    text = sample.decode('utf-8', 'surrogateescape')
    if has_values and not facts.get('hasItems'):
        return text.split('\n')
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
