"""Describes compiled queries to the engine, which cannot read their plans. `src/job/queries.ts` defines the members.

For example, `projections` is `{'orders': ['shop', 'price']}` if a query needs only those columns, so that the source
can skip the others. A *binding* has the schemas of a query's tables, and its plan once all columns are known.
"""

from __future__ import annotations

from .._traits import traits_in, traits_of
from .._traits_table import LOOSE_TABLE_FORMAT
from ..formats.data_types import parse_type
from ..graph.nodes import Map, Node, Source
from ..graph.query import CHANGES, MESSAGES, ROWS, Query, QueryOutput
from ..graph.time import Timed
from ..runtime.query.binding import FORM, Binding
from ..runtime.query.declarations import declared_types
from ..runtime.query.plan_summary import summary_of
from ..sql.api import (
    is_number,
    is_row_by_row,
    outline_of,
    shows_new_columns,
)
from .clock_checks import has_moving_clock
from .folders import file_columns
from .lookup_tables import lookups_of
from .query_edits import with_earlier_columns
from .sink_types import checked_texts_of, text_columns_of
from .source_tables import source_tables
from .timed_changes import timed_changes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import TableInput
    from ..runtime.query.schema import Schema

    Head = dict[str, Any]


def compiled_frame(graph: Graph, head: Head, bindings: Mapping[Query, Binding], digests: Mapping[Query, str]) -> Head:
    """The members of the answer to the `compile` frame `head`."""
    frame: Head = {'namedFiles': [], 'namedLines': [], 'queries': []}
    for node, binding in bindings.items():
        frame['queries'].append(_described(graph, node, binding, digests[node], head))
        for table, schema in zip(node.tables, binding.schemas):
            if schema.filename == '':
                frame['namedFiles'].append(graph.names[table.origin])
                if table.has_lines:
                    frame['namedLines'].append(graph.names[table.origin])
    last = list(bindings.values())[-1].latest().plan if bindings else None
    if last and last.append_only and not last.outputs:
        frame['resultTypes'] = last.columns
    return frame


def _described(graph: Graph, node: Query, stored: Binding, digest: str, head: Head) -> Head:
    """Sources and sinks must suit the latest plan, whereas the stored one identifies the state."""
    binding = stored.latest()
    outputs = _output_names(graph, node)
    summary = None
    if binding.plan and stored.plan:
        summary = summary_of(binding.plan, outputs, _copied_views(node)) | {'fingerprint': stored.plan.fingerprint}
    members = {
        'step': graph.names[node],
        'digest': digest,
        'binding': stored.encode(),
        **({} if binding.earlier_form else {'bindingForm': FORM}),
        'reads': _reads(graph, node, binding),
        'projections': _projections(graph, node, with_earlier_columns(binding)),
        **source_tables(graph, node, with_earlier_columns(binding), head['sources']),
        **lookups_of(graph, node, binding),
        **timed_changes(graph, node, binding.schemas),
        'plan': summary,
        'partitioning': _partitioning(graph, node, binding),
    }
    optional = {
        'fileColumns': _file_columns(graph, node, binding, head),
        'declaredNumbers': _declared_numbers(graph, node, binding),
        'textColumns': text_columns_of(graph, node, binding),
        'checkedTexts': checked_texts_of(node, binding),
        'infersJson': any(schema.output_formats or schema.columns is None for schema in binding.schemas),
        'hasQuotedNulls': any(schema.quoted_nulls for schema in binding.schemas),
        'identities': _identities(graph, node, binding),
        'changesOf': _steps_with_changes(graph, node, binding),
        'hasChangesFromSteps': _has_changes_from_steps(graph, node, binding, head),
        'copiedSources': _copied_sources(graph, node),
        'showsNewColumns': _shown_whole(graph, node, binding),
        'callsFunctions': bool(node.python_functions),
        'tableClocks': _table_clocks(graph, node, binding),
        'viewPaths': node.expansion and [view['path'] for view in node.expansion.views.values()],
        'upserts': _upserts(graph, node),
        'changeTopics': _changing_topics(graph, node, head, CHANGES),
        'keyedTopics': _changing_topics(graph, node, head, ROWS),
        'hasClock': has_moving_clock(node, binding),
        'isEdited': bool(binding.revision),
        'isScript': node.is_script,
        'exchanges': None if _obstacle_in_file(graph, node, binding) else _exchanges(binding),
        'mayChange': binding.plan is None and _may_change(node, binding),
    }
    members.update((name, value) for name, value in optional.items() if value)
    if head.get('mayPartition') or head.get('isPreview'):
        members['scans'] = [] if _obstacle_in_file(graph, node, binding) else _scans(graph, node, binding)
    if head.get('isPreview'):
        from ..runtime.query.preview import preview_members

        members.update(preview_members(node, binding, outputs))
    return members


def _output_names(graph: Graph, node: Query) -> list[str]:
    """An output goes by the name of its first sink or step."""
    outputs = [output for output, _ in graph.consumers[node] if isinstance(output, QueryOutput)]
    return [graph.names[graph.consumers[output][0][0]] for output in outputs]


def _copied_views(node: Query) -> list[str | None] | None:
    """For each output, the path of the view whose rows it has. None unless the query follows a view."""
    if node.expansion is None:
        return None
    return [name and node.expansion.views[name]['path'] for name in outline_of(node.text).copied_views]


def _partitioning(graph: Graph, node: Query, binding: Binding) -> Head:
    """The key by which several tasks can share the query, or the obstacle."""
    if obstacle := _obstacle_in_file(graph, node, binding):
        return {'obstacle': obstacle}
    assert binding.plan is not None
    if binding.plan.exchanges and binding.plan.exchanges.needs_hint:
        return {'obstacle': f'{binding.plan.obstacle}, and a followed query has exchanges only with /*+ EXCHANGE */'}
    found = binding.plan.partitioning
    return {'obstacle': binding.plan.obstacle} if found is None else {'key': found.key}


def _exchanges(binding: Binding) -> Head | None:
    """The parts of a query that has no such key. The digest tells whether its rows would be in the same tasks."""
    if binding.plan is None or (exchanges := binding.plan.exchanges) is None or exchanges.needs_hint:
        return None
    parts = []
    for part in exchanges.parts:
        inputs = [{'part': each.sender, 'route': each.route, 'key': each.key} for each in part.inputs]
        parts.append({'name': part.name, 'mode': 'keyed' if part.is_keyed else 'serial', 'inputs': inputs})
    return {'digest': exchanges.digest, 'parts': parts}


def _scans(graph: Graph, node: Query, binding: Binding) -> list[Head]:
    from .scan_obstacles import described_scans

    return described_scans(graph, node, binding)


def _obstacle_in_file(graph: Graph, node: Query, binding: Binding) -> str | None:
    before = graph.upstream(node)
    others = [step for step in graph.nodes if step not in before]
    if binding.plan is None:
        return 'the columns of its tables are unknown until rows arrive'
    if any(isinstance(step, Timed) and step.history for step in graph.nodes):
        return 'it reads a history'
    if any(step.traces_rows for step in graph.nodes):
        return 'its file has steps over a table, or with cache='
    if sum(isinstance(step, Query) for step in graph.nodes) > 1:
        return 'its file has another query'
    after_query = {node, *others}
    if not all(step.inputs and after_query.issuperset(step.inputs) for step in others):
        return 'its file has a stream that does not pass through it'
    return None


def _may_change(node: Query, binding: Binding) -> bool:
    """Whether a query that has no plan yet may retract results."""
    if not any(schema.followed for schema in binding.schemas):
        return False
    for table, schema in zip(node.tables, binding.schemas):
        is_uncompiled_query = isinstance(table.origin, Query) and schema.columns is None
        if schema.form != ROWS or table.key or is_uncompiled_query:
            return True
    return not is_row_by_row(node.text)


def _has_own_types(table: TableInput, schema: Schema) -> bool:
    """Whether the table's types are those that its source declares."""
    is_listed = table.listed_format in ('csv', 'json', LOOSE_TABLE_FORMAT)
    return isinstance(table.origin, Source) and not (schema.is_inferred or is_listed)


def _reads(graph: Graph, node: Query, binding: Binding) -> dict[str, dict[str, str]]:
    """For each source, the declared columns that the query reads, with their types. Without a plan, all of them."""
    sources = [step for step in graph.upstream(node) if isinstance(step, Source)]
    reads: dict[str, dict[str, str]] = {graph.names[source]: {} for source in sources}
    for table, schema in zip(node.tables, binding.schemas):
        if schema.columns and _has_own_types(table, schema):
            used = binding.plan.used[table.name] if binding.plan else schema.columns
            reads[graph.names[table.origin]].update(item for item in schema.columns.items() if item[0] in used)
    return reads


def _declared_numbers(graph: Graph, node: Query, binding: Binding) -> dict[str, dict[str, str]]:
    """For each followed source of changes, the columns that are declared as another number than it has."""
    found: dict[str, dict[str, str]] = {}
    for table, schema in zip(node.tables, binding.schemas):
        if schema.followed and schema.form == CHANGES and _has_own_types(table, schema):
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
    """The user's steps whose results the query reads only as changes."""
    tables = [(table.node, schema.form) for table, schema in zip(node.tables, binding.schemas)]
    with_rows = {step for step, form in tables if form != CHANGES}
    steps: set[Node] = {step for step, _ in tables if isinstance(step, Map) and not step.is_hidden}
    steps.update(step.inputs[0] for step, form in tables if step.kind == 'results' and form == CHANGES)
    return sorted(graph.names[step] for step in steps if step not in with_rows)


def _has_changes_from_steps(graph: Graph, node: Query, binding: Binding, head: Head) -> bool:
    """Whether a user's step, or an earlier stage of a job file, comes before a table of changes."""
    tables = zip(node.tables, binding.schemas)
    waiting = [table.node for table, schema in tables if schema.form != ROWS and not table.takes_inserts]
    while waiting:
        step = waiting.pop()
        if isinstance(step, Source) and head['sources'].get(graph.names[step], {}).get('isStage'):
            return True
        if isinstance(step, (Source, Query)) or step.is_table:  # a table corrects its own results after an edit
            continue
        if not step.is_hidden and step.kind not in ('timed', 'union', 'late'):
            return True
        waiting.extend(step.inputs)
    return False


def _copied_sources(graph: Graph, node: Query) -> list[str]:
    """The database tables that reach the query through concurrent filters, if it reads unnamed columns."""
    copied = []
    for table in node.tables:
        step = table.origin
        while isinstance(step, Map) and (step.is_hidden or step.kind == 'filter'):
            step = step.inputs[0]
        if step is not table.origin and isinstance(step, Source) and traits_of(step.path).changes == 'events':
            copied.append(graph.names[step])
    return copied if copied and '*' in outline_of(node.text).column_names else []


def _shown_whole(graph: Graph, node: Query, binding: Binding) -> list[str]:
    """The followed database tables whose rows it holds, and of which it would show a new column."""
    shown = {spec.name for spec in binding.plan.inputs if shows_new_columns(spec)} if binding.plan else set()
    names = set()
    for table, schema in zip(node.tables, binding.schemas):
        is_of_database = isinstance(table.origin, Source) and traits_of(table.origin.path).changes == 'events'
        if is_of_database and schema.followed and not table.takes_inserts and table.name in shown:
            names.add(graph.names[table.origin])
    return sorted(names)


def _table_clocks(graph: Graph, node: Query, binding: Binding) -> list[str]:
    """The clocks of the tables of changes that have `idle`."""
    tables = (table for table, schema in zip(node.tables, binding.schemas) if schema.form == CHANGES)
    return [graph.names[table.node] for table in tables if table.has_own_clock and table.has_idle]


def _upserts(graph: Graph, node: Query) -> list[str]:
    """The topics that are read by key, and by this query alone."""
    topics = [table for table in node.tables if table.form == MESSAGES and isinstance(table.stream, Source)]
    unshared = [topic for topic in topics if graph.sole_consumer(topic.stream) in (node, topic.clock or node)]
    return [graph.names[topic.stream] for topic in unshared]


def _changing_topics(graph: Graph, node: Query, head: Head, form: str) -> list[str]:
    """The topics behind its changing tables of this form. Their records lack the partition and time of a message."""
    tables = [table for table in node.tables if table.form == form and (form == CHANGES or table.key)]
    names = {graph.names[step] for table in tables for step in graph.upstream(table.node) if isinstance(step, Source)}
    return sorted(name for name in names if traits_in(head['sources'].get(name, {})).holds == 'messages')


def _file_columns(graph: Graph, node: Query, binding: Binding, head: Head) -> Head:
    if binding.plan is None:
        return {}
    specs = {spec.name: spec for spec in binding.plan.inputs}
    found = {}
    for table in node.tables:
        name = graph.names[table.node]
        is_read = bool(binding.plan.used.get(table.name))
        facts = head['sources'].get(name, {})
        if table.name in specs and (rules := file_columns(node.text, table, specs[table.name], is_read, facts)):
            found[name] = rules
    return found


def _projections(graph: Graph, node: Query, binding: Binding) -> dict[str, list[str]]:
    """For each source whose rows only this query reads, the columns that it needs. A record has at least one."""
    if binding.plan is None:
        return {}
    projections = {}
    for table, schema in zip(node.tables, binding.schemas):
        is_only_reader = isinstance(table.node, Source) and graph.sole_consumer(table.node) is node
        if is_only_reader and schema.columns and schema.form == ROWS:
            projections[graph.names[table.node]] = binding.plan.used[table.name] or list(schema.columns)[:1]
    return projections
