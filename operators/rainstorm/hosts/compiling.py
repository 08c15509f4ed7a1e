"""Compiles the queries of a job, in answer to the engine's `compile` frame.

The frame's `head` has facts about the `sources` and `sinks`, and `samples` has the first bytes of the sources. Each
query gets a *binding*: a schema for each table, and a plan if all columns are known. The engine stores it with the
query's *digest*, which changes with any edit. When the job runs again, `head` also has:

    stored, digests   the binding and the digest of each query
    previous          for a scheduled load, the bindings of its previous run
    wider             the types that a query has asked for, because values did not fit
    checksState       whether the engine will load the job's state into the result before it accepts that
    edit              present if an edited query is to continue from its state (`query_lineage.py`)
"""

from __future__ import annotations

from contextlib import nullcontext
from functools import partial

from .._dataclass import replace
from ..graph.nodes import Map
from ..graph.query import Query
from ..graph.refusals import locating
from ..graph.view_uses import movable_views
from ..runtime.query.binding import Binding, Lineage
from ..runtime.query.closed_tables import continued_schemas
from ..runtime.query.declarations import types_of_unguessed
from ..runtime.query.later_queries import LaterQueries
from ..runtime.query.other_library import as_compiled_here, library_problem, zone_problem
from ..runtime.query.planning import QueryQuestion, choose_types, tables_of
from ..runtime.query.result_form import ResultReaders
from ..runtime.query.schema import Schema
from ..sql.api import (
    FILENAME,
    MissingFilename,
    Plan,
    SqlError,
    can_convert,
    compile_query,
    index_of,
    library_version,
    misreading_of_edit,
    stored_types,
    with_changes,
)
from ..upgrade.watermarks import check_watermarks
from .clock_checks import check_clock, check_histories, check_idle
from .compiled_frame import compiled_frame
from .folders import add_filename
from .loaded_columns import decide_quoted_nulls
from .lookup_tables import add_lookup_facts
from .new_tables import NewTable
from .query_edits import as_next_revision, correctable_revisions, is_same_edit
from .query_lineage import check_new_readers, next_lineage
from .schema_edits import converted_binding, depends_on_schema
from .sink_types import apply_sink_numbers, apply_sink_types, keep_sink_types
from .skipped_partitions import skipped_partitions
from .source_tables import apply_registered_types
from .stale_schemas import check_columns
from .timed_changes import add_order_facts

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from contextlib import AbstractContextManager
    from typing import Any

    from ..graph.graph import Graph

    Head = dict[str, Any]


def compile_queries(graph: Graph, head: Head, samples: bytes) -> Head:
    """The members of the `compiled` frame."""
    bindings: dict[Query, Binding] = {}
    digests: dict[Query, str] = {}
    for node in graph.nodes:
        if not isinstance(node, Query):
            continue
        try:
            with locating(node), _blaming_views(graph, node):
                bindings[node], digests[node] = _bind(graph, node, head, samples, bindings)
                if 'edit' in head:
                    check_new_readers(graph, node, bindings[node], head['edit'])
        except SqlError as error:
            refusal: Head = {'queries': [], 'error': str(error)}
            name = error.unknown_name
            if name and any(table.listed_columns for table in node.tables):
                refusal['error'] += f'\nIf a source has the column {name}, add it to the schema file.'
            if name.lower() == FILENAME or (name and not all(table.listed_columns for table in node.tables)):
                refusal['unknown'] = name
            if error.refused_views:
                from ..graph.followed_views import refused_paths

                refusal['refusedViews'] = refused_paths(graph, error)
            return refusal
    frame = compiled_frame(graph, head, bindings, digests)
    if graph.schema_entries:
        from .schema_drafts import table_drafts

        for query, (node, binding) in zip(frame['queries'], bindings.items()):
            query['tableDrafts'] = table_drafts(graph, node, binding, head['sources'], samples)
    if skipped := skipped_partitions(graph, bindings, head['sources'], samples):
        frame['skippedFolders'] = skipped
    if joins := [join for node, binding in bindings.items() for join in _joins(graph, node, binding)]:
        frame['joins'] = joins
    if not head['stored'] and (recomputed := _recomputed_views(graph, bindings)):
        frame['recomputedViews'] = recomputed
    return frame


def _joins(graph: Graph, node: Query, binding: Binding) -> Iterator[Head]:
    """`Plan.joins`, with the names of sources in place of tables."""
    if binding.plan is None:
        return
    inputs = binding.plan.inputs
    upstream = {table.name: graph.upstream(table.node) for table in node.tables}
    for sides in binding.plan.joins:
        sources = []
        for numbers in sides:
            steps = {step for n in numbers for step in upstream[inputs[n].late_of or inputs[n].name]}
            sources.append([graph.names[source] for source in graph.sources if source in steps])
        yield {'step': graph.names[node], 'sides': sources}


def _blaming_views(graph: Graph, node: Query) -> AbstractContextManager[None]:
    if node.expansion is None:
        return nullcontext()
    from ..graph.conflicting_views import blaming_conflicts

    return blaming_conflicts(node, movable_views(graph, node))


def _recomputed_views(graph: Graph, bindings: Mapping[Query, Binding]) -> dict[str, str]:
    found = {}
    for node, binding in bindings.items():
        if node.expansion and binding.plan and binding.plan.is_whole and binding.plan.outputs:
            from ..graph.conflicting_views import recomputed_views

            attempt = partial(compile_query, tables=tables_of(node, binding.schemas), time_zone=node.time_zone)
            found.update(recomputed_views(node, movable_views(graph, node), attempt))
    return found


def _bind(
    graph: Graph, node: Query, head: Head, samples: bytes, earlier: Mapping[Query, Binding]
) -> tuple[Binding, str]:
    """The binding of a query, and the digest to store with it. Raises SqlError.

    A query in `stored` keeps the columns that were found for it. Unless it has been edited, it also keeps its plan,
    because its state fits only the statements that made it, and this release may generate others.
    """
    name = graph.names[node]
    stored = _stored_binding(graph, node, head)
    if stored:
        stored.check_resumable(node)
    sinks = head.get('sinks', {})
    node.result_readers = ResultReaders(graph, node, sinks)
    node.stored_plan = stored.plan if stored else None

    schemas, new_tables = _schemas(graph, node, stored, head, samples)
    for table, schema in zip(node.tables, schemas):
        if not table.listed_columns:
            _widen(schema, name, table.name, head)
        if isinstance(table.origin, Query) and (plan := earlier[table.origin].latest().plan):
            schema.follow(plan)
    check_watermarks(node, schemas)
    check_histories(graph, node, head['sources'])

    stored_digest = head.get('digests', {}).get(name)
    if stored and stored_digest == node.digest_with({}, types_of_unguessed(node, stored)):
        stored.untyped = node.untyped_digest  # absent if never recorded
    dropped = head.get('edit', {}).get('dropped', ())
    repair = head.get('edit', {}).get('repair', '')
    lineage = stored.lineage if stored else Lineage()
    if stored and 'edit' in head:
        lineage = next_lineage(graph, node, stored, head['edit'])
    may_stay = stored is not None and lineage == stored.lineage and not dropped
    if stored and 'edit' in head and (library_problem(node, stored) or zone_problem(node, stored)):
        may_stay = False
    is_unchanged = stored is not None and (stored_digest == node.digest or stored.is_of_moved(node, {}))
    if stored and may_stay and is_unchanged and stored.has_schemas(schemas) and not stored.converted:
        if repair and stored.revision:  # the task may not have switched to it yet
            stored.repair = repair
        if stored.plan is None:
            stored.untyped = node.untyped_digest
            stored.unaddressed = node.unaddressed_digest({})  # absent if never recorded
        elif stored.plan.version != library_version():
            stored.text = node.text  # the same
        return stored, stored_digest

    lateness = {table.name: table.clock.late for table in node.tables if table.clock and table.has_own_clock}
    later = LaterQueries(graph, node, lambda reader: _schemas(graph, reader, None, head, samples)[0])
    binding = Binding(schemas, _compile(node, schemas, new_tables, later), node.untyped_digest, lateness=lateness)
    binding.text = node.text
    if stored and 'edit' in head and binding.plan:
        if error := misreading_of_edit(QueryQuestion(node, schemas, later), binding.plan):
            raise error
    if binding.plan is None:
        binding.unaddressed = node.unaddressed_digest({})
        binding.sinks = sinks
    check_clock(graph, node, binding, head['sources'])
    check_idle(node, binding)
    if stored and may_stay and depends_on_schema(node, stored, earlier):
        if converted := converted_binding(node, stored, binding, head):
            return converted, stored_digest
    elif stored and may_stay and stored.has_schemas(schemas) and _converts_later(node, stored, binding):
        return stored, stored_digest
    if stored and ('edit' in head or is_same_edit(stored, binding)):
        binding = as_next_revision(stored, replace(binding, lineage=lineage), stored_digest, dropped)
        binding.repair = stored.repair if is_same_edit(stored, binding) and not repair else repair
        binding.correctable = correctable_revisions(node, stored, binding, dropped)
    return binding, node.digest


def _stored_binding(graph: Graph, node: Query, head: Head) -> Binding | None:
    """A table with a new source continues no stored one, however alike their URLs are."""
    text = head['stored'].get(graph.names[node])
    if text is None:
        return None
    new_sources = head.get('edit', {}).get('sources', ())
    return Binding.decode(text, [table.name for table in node.tables if graph.names[table.origin] not in new_sources])


def _widen(schema: Schema, step: str, table: str, head: Head) -> None:
    """Applies the wider types that earlier runs have asked for, in their order."""
    for request in head.get('wider', ()):
        if request.get('step') == step and request['table'] == table:
            changes = [stored_types.decode_change(*pair) for pair in request['columns']]
            schema.types = with_changes(schema.types, changes)


def _schemas(
    graph: Graph, node: Query, stored: Binding | None, head: Head, samples: bytes
) -> tuple[list[Schema], list[NewTable]]:
    """A schema for each table of the query, and the tables that the job has not stored."""
    sources = head['sources']
    if stored and stored.plan and 'edit' in head and stored.table_names != node.table_names:
        return _with_other_tables(graph, node, stored, head, samples)
    if stored and _has_tables(node, stored):
        schemas = continued_schemas(node, stored.schemas)
        keep_sink_types(graph, node, schemas)
        if 'edit' in head:
            _add_later_fields(graph, node, schemas, sources, samples)
        return schemas, []
    if stored and 'edit' in head:
        raise SqlError(f'{graph.names[node]} would read other tables.')
    new_tables = [NewTable(graph, node, table, sources, samples) for table in node.tables]
    schemas = [table.schema for table in new_tables]
    if previous := head.get('previous', {}).get(graph.names[node]):
        _keep_columns(node, schemas, Binding.decode(previous, node.table_names))
    add_lookup_facts(graph, node, schemas, sources)
    add_order_facts(graph, node, schemas, sources)
    apply_registered_types(graph, node, schemas, sources)
    apply_sink_types(graph, node, schemas, head.get('sinkTypes', {}))
    apply_sink_numbers(graph, node, schemas, head.get('sinkNumbers', {}))
    decide_quoted_nulls(graph, node, new_tables, samples, head.get('notNull', {}))
    return schemas, new_tables


def _with_other_tables(
    graph: Graph, node: Query, stored: Binding, head: Head, samples: bytes
) -> tuple[list[Schema], list[NewTable]]:
    """As `_schemas`, for an edit that adds, removes or reorders tables. The others keep their schemas."""
    kept = dict(zip(stored.table_names, stored.schemas))
    schemas, tables = _schemas(graph, node, None, head, samples)
    continued = continued_schemas(node, [kept.get(table.name, new) for table, new in zip(node.tables, schemas)])
    for side, table in enumerate(node.tables):
        if table.name in kept:
            schemas[side] = continued[side]
    keep_sink_types(graph, node, schemas)
    _add_later_fields(graph, node, schemas, head['sources'], samples)
    return schemas, [new for new in tables if new.table.name not in kept]


def _keep_columns(node: Query, schemas: list[Schema], previous: Binding) -> None:
    """Gives each source that has no record to sample the columns that it had in the previous run."""
    earlier = dict(zip(previous.table_names, previous.schemas))
    for table, schema in zip(node.tables, schemas):
        before = earlier.get(table.name)
        if schema.columns is None and before and before.form == schema.form:
            schema.types = before.types
            schema.has_values = before.has_values


def _has_tables(node: Query, stored: Binding) -> bool:
    """Whether the stored schemas describe the query's tables. An edit may declare another form for those of steps."""
    return len(stored.schemas) == len(node.tables) and all(
        schema.form == table.form for table, schema in zip(node.tables, stored.schemas) if isinstance(table.origin, Map)
    )


def _add_later_fields(graph: Graph, node: Query, schemas: list[Schema], sources: Head, samples: bytes) -> None:
    """The engine samples the sources again if an edit names a field that the first samples lacked."""
    for table, schema in zip(node.tables, schemas):
        if schema.columns and schema.is_inferred and 'sample' in sources.get(graph.names[table.origin], {}):
            found = NewTable(graph, node, table, sources, samples).schema.columns or {}
            schema.add_columns({name: kind for name, kind in found.items() if index_of(node.text).mentions(name)})


def _compile(node: Query, schemas: list[Schema], tables: list[NewTable], later: LaterQueries) -> Plan | None:
    for new in tables:
        if new.table.shows_filename:
            add_filename(new.table, new.schema, new.facts)
            if new.schema.filename is None:
                raise MissingFilename(new.table.name, new.schema.columns or ())
    verdict = choose_types(node, schemas, later, virtual=[FILENAME])
    if verdict.error and verdict.error.unknown_name.lower() == FILENAME:  # a table has it only if the query names it
        for new in tables:
            add_filename(new.table, new.schema, new.facts)
        verdict = choose_types(node, schemas, later)
    if verdict.error:
        raise verdict.error
    plan = verdict.plan
    if plan is None:
        return None
    for new in tables:
        if new.table.listed_columns and new.facts:
            plan.notes += check_columns(new.table, new.facts, plan.used[new.table.name])
    return plan


def _converts_later(node: Query, stored: Binding, edited: Binding) -> bool:
    """Whether only the declared types have changed, so that the task can convert the state of the stored plan."""
    if stored.untyped != edited.untyped:
        return False
    if stored.plan is None or edited.plan is None:
        return stored.plan is None
    if stored.plan.fingerprint == edited.plan.fingerprint:
        return False
    has_same_types = [spec.columns for spec in stored.plan.inputs] == [spec.columns for spec in edited.plan.inputs]
    old = as_compiled_here(node, stored)
    if has_same_types or can_convert(node.text, old, edited.plan, only_numbers=False):
        return True
    from ..sql.api import has_same_state

    return stored.plan.used == edited.plan.used and has_same_state(stored.plan, edited.plan)
