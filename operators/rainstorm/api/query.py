"""`rainstorm.sql`, which adds a query to the graph. The query is only parsed here, and compiled later.

Its *outline* lists the tables that it refers to, and each becomes an input of the query's node. In
`sql("FROM orders JOIN 'shops.csv' USING (shop)", orders=stream)`, those are a stream and a new source. An option of a
table can be written in the query, as in `source('shops.csv', key := 'shop')`, or passed to `sql()`, which overrides it.
"""

from __future__ import annotations

import sys

from .._bytecode import kept_bytecode
from .._dataclass import replace
from .._traits import scheme_of, traits_of
from ..graph.nodes import GraphError, Node, Source
from ..graph.query import CHANGES, MESSAGES, OPTIONS, ROWS, Query, TableClock, TableInput
from ..graph.query_files import QueryFile
from ..graph.refusals import about_option, declaring, locating_in, mention_at
from ..graph.time import microseconds
from ..sql.declaring import SqlError, at_place, default_alias, outline_of, time_zone_named
from .arguments import names_in, require
from .functions import source
from .query_sources import declare_source, is_file, may_grow
from .stream import Stream, node_of
from .table_options import apply_csv_options, not_overridden

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from typing import Any

    from ..sql.api import Outline, Reference


def sql(
    query: str,
    /,
    *,
    params: Mapping[str, Any] | Sequence[Any] | None = None,
    follow: bool | Sequence[str] = False,
    types: Mapping[str, str | Mapping[str, str]] | None = None,
    keys: Mapping[str, str | Sequence[str]] | None = None,
    changes: Sequence[str] = (),
    functions: Sequence[Callable[..., Any]] = (),
    unpinned: Sequence[str] = (),
    time_zone: str = 'UTC',
    emit: str | None = None,
    refresh: str = 'auto',
    name: str = 'sql',
    **tables: Any,
) -> Stream:
    """Return a new stream with the results of a query in DuckDB's dialect.

    Bounded input gives the final rows. Followed input gives rows if none can ever be retracted, and otherwise changes
    with `op`, `before` and `after`. A table, a Kafka topic or a file with `keep='last'` holds the current rows.

    Args:
        query: A SELECT, after any views and macros. A quoted table is a file, folder, pattern or URL; '-' is stdin.
        params: The values of the parameters: a dictionary for `$name`, or a list for `?` and `$1`.
        follow: True follows all quoted sources that can be followed; a list follows those that it names.
        types: SQL types by column, as in `{'price': 'DECIMAL(9,2)'}`, or by table and column.
        keys: By table, the columns of its key. A record replaces the row with its key, and a tombstone deletes it.
        changes: The tables whose records are changes, such as those of Debezium. Each needs a key.
        functions: Deterministic Python functions that the query calls. Their annotations give the types.
        unpinned: Packages whose upgrades do not affect the functions.
        time_zone: The zone of `current_date`, of calendar days, and of timestamps that have none: 'Europe/Berlin'.
        emit: 'changes' makes a followed deduplication or window function give changes instead of 'rows'.
        refresh: Who computes a followed PostgreSQL view: 'engine', 'server', or with 'auto' the engine if it can.
        name: The name of the step.
        tables: For each table name without quotes, a stream or a pandas, Polars or Arrow frame. Any other
            keyword passes a function, which the query calls by that name.

    Returns:
        A new stream.

    Example:
        >>> import rainstorm
        >>> orders = rainstorm.csv()
        >>> rainstorm.sql('SELECT item, sum(n) AS n FROM orders GROUP BY 1', orders=orders).test('item,n', 'tea,2')
        [{'item': 'tea', 'n': 2}]
    """
    # A table may have the name of one of these options.
    if isinstance(params, Stream) or hasattr(type(params), 'columns'):
        tables = {**tables, 'params': params}
        params = None
    if isinstance(functions, Stream):
        tables = {**tables, 'functions': functions}
        functions = ()
    if isinstance(unpinned, Stream):
        tables = {**tables, 'unpinned': unpinned}
        unpinned = ()
    if isinstance(time_zone, Stream):
        tables = {**tables, 'time_zone': time_zone}
        time_zone = 'UTC'
    if isinstance(emit, Stream):
        tables = {**tables, 'emit': emit}
        emit = None
    if isinstance(refresh, Stream):
        tables = {**tables, 'refresh': refresh}
        refresh = 'auto'
    _check_arguments(query, types, keys, time_zone)
    caller = sys._getframe(1)
    file = QueryFile(caller.f_code.co_filename, caller.f_lineno)
    if params is not None:
        from .query_parameters import bound

        binding = bound(query, params, file)
        query, file = binding.text, file._replace(binding=binding)
    try:
        with locating_in(query, file):
            outline = outline_of(query)
            _refuse_script_statements(query, outline)
    except SqlError as error:
        raise GraphError(str(error)) from None
    paths = {table.name: table.name for table in outline.references if table.is_quoted}
    named_functions = _functions_among(tables, outline)
    tables = {table: given for table, given in tables.items() if table not in named_functions}
    node = query_node(
        query, outline.references, paths, follow, types, keys, changes, name, tables, time_zone, emit, file, refresh
    )
    node.view_text = outline.view_text
    node.is_script = outline.is_script
    node.can_reject_rows = outline.can_reject_rows
    node.computes_columns = outline.computes_columns
    if functions or named_functions:
        from .sql_functions import declared_functions

        node.python_functions = declared_functions(functions or (), names_in('unpinned=', unpinned), named_functions)
    return Stream(node)


def _functions_among(keywords: Mapping[str, Any], outline: Outline) -> dict[str, Callable[..., Any]]:
    tables = {reference.name.lower() for reference in outline.references}
    others = {name: value for name, value in keywords.items() if name.lower() not in tables}
    return {name: value for name, value in others.items() if callable(value) and not isinstance(value, Stream)}


def _check_arguments(query: object, types: Any, keys: object, time_zone: object) -> None:
    require(isinstance(query, str), 'the query of sql()', 'a string', query)
    require(isinstance(time_zone, str), 'time_zone=', "a name such as 'Europe/Berlin'", time_zone)
    require(not keys or hasattr(keys, 'items'), 'keys=', "a dictionary such as {'orders': 'id'}", keys)
    expected = "a dictionary of SQL types, such as {'price': 'DECIMAL(9,2)'}"
    require(not types or hasattr(types, 'items'), 'types=', expected, types)
    for given in (types or {}).values():
        if hasattr(given, 'items'):  # the types of one table
            require(all(isinstance(text, str) for text in given.values()), 'types=', expected, types)
        elif given:
            require(isinstance(given, str), 'types=', expected, types)


def _refuse_script_statements(query: str, outline: Outline) -> None:
    for destination in outline.destinations:
        if destination.url is not None:
            problem = 'sql() takes no COPY; call to() on its stream, or run the statements as a .sql file'
            raise at_place(problem, query, destination.place)
    if outline.loads:
        problem = 'sql() takes no LOAD; import the functions, and pass them as functions=[...]'
        raise at_place(problem, query, outline.loads[0].place)


def query_node(
    query: str,
    references: Sequence[Reference],
    paths: Mapping[str, str],
    follow: bool | Sequence[str] = False,
    types: Mapping[str, str | Mapping[str, str]] | None = None,
    keys: Mapping[str, str | Sequence[str]] | None = None,
    changes: Sequence[str] = (),
    name: str = 'sql',
    tables: Mapping[str, Any] | None = None,
    time_zone: str = 'UTC',
    emit: str | None = None,
    file: QueryFile | None = None,
    refresh: str = 'auto',
) -> Query:
    """`paths` has the path or URL of each quoted table. The other arguments are those of `sql`."""
    _check_choices(emit, refresh)
    tables = tables or {}
    own_types, shared_types, problems = _types_option(types or {})
    with about_option(OPTIONS['time_zone']):
        zone = time_zone_named(time_zone)
    followed = _followed_tables(follow, references, paths)
    changes = [_table_name(table, references) for table in names_in('changes=', changes)]
    keys = {_table_name(table, references): key for table, key in (keys or {}).items()}
    own_types = {_table_name(table, references): given for table, given in own_types.items()}
    known = [reference.name for reference in references]
    _check_names(OPTIONS['follow'], followed, list(paths))
    for option, given in (('types', own_types), ('keys', keys), ('changes', changes)):
        _check_names(OPTIONS[option], list(given), known)
    _check_names('an argument of sql()', [table.lower() for table in tables], [table.lower() for table in known])
    outline = outline_of(query)

    def table_input(reference: Reference) -> TableInput:
        table = reference.name
        options = reference.source or {}
        key = names_in('a key in keys=', keys.get(table, options.get('key', ())))
        is_changes = table in changes or options.get('changes', False)
        frame_types: dict[str, str] = {}
        if reference.is_quoted:
            is_followed = table in followed or options.get('follow', False)
            quoted = _quoted_source(reference, paths[table], outline, is_followed, key, is_changes)
            quoted.is_follow_optional = follow is True and not scheme_of(paths[table]) and 'follow' not in options
            quoted.mention = mention_at(query, outline.places[table], file)
            node: Node = quoted
        else:
            node, frame_types = _passed_table(table, tables)
            if node.is_table:
                node = _changes_of(node, key)
                is_changes = True
        written_types = {**_parsed(frame_types, problems=[]), **_parsed(options.get('types', {}), problems)}
        declared = {**not_overridden(table, written_types, shared_types), **own_types.get(table, {})}
        return TableInput(table, node, declared, key, CHANGES if is_changes else ROWS)

    inputs = []
    for reference in references:
        with declaring(query, outline.places[reference.name], file):
            inputs.append(table_input(reference))
            _apply_written_options(inputs[-1], reference, outline)
            history = _history_of(inputs[-1], reference, paths, outline)
            if history is not None and isinstance(reference.history, str):
                history.mention = mention_at(query, outline.places[reference.name], file)
            _add_clock(inputs[-1], reference, history)
    nodes = [table.node for table in inputs] or [node_of(source(_no_table, bounded=True), 'sql()')]
    step = Query(query, inputs, nodes, shared_types, name)
    step.query_file = file
    step.type_problems = problems
    timed_tables = {reference.name for reference in references if reference.time is not None}
    step.handles_late = bool(timed_tables) and timed_tables <= set(outline.late_tables)
    step.time_zone = zone
    step.reads_clock = outline.reads_clock
    step.emit = emit
    step.refresh = refresh
    return step


def _check_choices(emit: str | None, refresh: str) -> None:
    if emit not in (None, ROWS, CHANGES):
        raise GraphError(f"{OPTIONS['emit']} must be 'rows' or 'changes', not {emit!r}")
    if refresh not in ('auto', 'engine', 'server'):
        raise GraphError(f"{OPTIONS['refresh']} must be 'auto', 'engine' or 'server', not {refresh!r}")


def _followed_tables(
    follow: bool | Sequence[str], references: Sequence[Reference], paths: Mapping[str, str]
) -> list[str]:
    """The tables that the option `follow` asks for."""
    if follow is not True:
        return [_table_name(table, references) for table in names_in('follow=', follow or ())]
    written = {reference.name: reference.source or {} for reference in references if reference.history is not True}
    allowed = [table for table in paths if table in written and written[table].get('follow', True)]
    growing = [table for table in allowed if may_grow(paths[table])]
    return growing or allowed  # if no source can be followed, the engine says why


def _quoted_source(
    reference: Reference, path: str, outline: Outline, is_followed: bool, key: Sequence[str], is_changes: bool
) -> Source:
    """A plain file that is only looked up is not followed as a log. It is watched, and read again when it is saved."""
    is_only_looked_up = reference.name in outline.looked_up and reference.name not in outline.read_directly
    is_log = key or is_changes or reference.time
    is_watched = is_only_looked_up and is_followed and is_file(path) and not is_log
    has_tombstones = bool(key) and not is_changes
    node = declare_source(reference, path, is_followed and not is_watched, has_tombstones, outline.column_names)
    node.is_looked_up = is_only_looked_up and not node.follow
    node.is_watched = is_watched
    return node


def _apply_written_options(table: TableInput, reference: Reference, outline: Outline) -> None:
    """Applies what csv(), source(), lookup() and late() say about a table."""
    source_options = reference.source or {}
    apply_csv_options(table, reference.csv or {})
    table.expects_parquet = reference.is_parquet
    table.shows_filename = reference.shows_filename
    optional = source_options.get('optional', '*' if reference.unites_columns else ())
    table.optional = (optional,) if isinstance(optional, str) else tuple(optional)
    table.is_looked_up = table.name in outline.looked_up
    table.takes_inserts = source_options.get('inserts', False)
    table.migration = source_options.get('migration')
    if 'migration' in source_options and not table.is_looked_up:
        raise GraphError('migration of source() applies only to a table in lookup(); move it there')
    _settle_form(table)
    table.has_late_reader = table.name in outline.late_tables


def _no_table(position: int = 0) -> Iterator[Any]:
    """The source of a query without tables, because every job has one."""
    yield from ()


def _table_name(given: str, references: Sequence[Reference]) -> str:
    """An option may call the table 'data/orders.csv' `orders`, as the query does."""
    names = [reference.name for reference in references]
    matches = [name for name in names if default_alias(name).lower() == given.lower()]
    return matches[0] if given not in names and len(matches) == 1 else given


def _types_option(
    types: Mapping[str, str | Mapping[str, str]],
) -> tuple[dict[str, dict[str, str]], dict[str, str], list[str]]:
    """The types for single tables, those for all tables, and the problems with them."""
    problems: list[str] = []
    with about_option(OPTIONS['types']):
        own_types = {table: _parsed(given, problems) for table, given in types.items() if not isinstance(given, str)}
        shared_types = _parsed({column: given for column, given in types.items() if isinstance(given, str)}, problems)
    return own_types, shared_types, problems


def _parsed(types: Mapping[str, str], problems: list[str]) -> dict[str, str]:
    """Adds to `problems` for each type that no column can have. A query is refused for those when it is compiled."""
    if not types:
        return {}
    with kept_bytecode():
        from ..sql.api import parse_sql_type

    kinds = {}
    for column, text in types.items():
        kinds[column], problem = parse_sql_type(text)
        if problem:
            problems.append(f'for the column {column}, {problem}')
    return kinds


def _check_names(option: str, given: Sequence[str], known: Sequence[str]) -> None:
    for name in given:
        if name not in known:
            choice = f'choose from: {", ".join(known)}' if known else 'remove it'
            raise GraphError(f'{option} names {name!r}, which is not a table of the query; {choice}')


def _passed_table(table: str, streams: Mapping[str, Any]) -> tuple[Node, dict[str, str]]:
    """Its node, and the types of a frame. A JSON source that no step has changed gives the query its text."""
    stream = next((given for name, given in streams.items() if name.lower() == table.lower()), None)
    if stream is None and table.lower() == 'stdin':
        raise GraphError(f"there is no table {table}; to read standard input, write FROM '-' or FROM '/dev/stdin'")
    if stream is None:
        remedy = f"name a source in quotes, as in FROM '{table}.csv'"
        if not OPTIONS['keys'].startswith('--'):
            remedy += f', or pass a stream, as in sql(..., {table}=stream)'
        remedy += (
            f". For a table of PostgreSQL, write FROM 'postgres://USER@HOST/DATABASE/{table}', or create your query "
            'as a view there and name that view'
        )
        raise GraphError(f'there is no table {table}; {remedy}')
    if hasattr(type(stream), 'columns'):
        from .frame_tables import frame_table

        return frame_table(table, stream)
    node = stream._node_or_table if isinstance(stream, Stream) else node_of(stream, f'the table {table}')
    return _unparsed(node), {}


def _unparsed(node: Node) -> Node:
    return node.inputs[0] if node.is_hidden and node.kind == 'transform' else node


def _changes_of(table: Node, key: Sequence[str]) -> Node:
    """Without steps, a query reads the source of a table itself, which declares the types and the key."""
    from ..graph.tables import TableOutput, TableRows, attached

    if isinstance(table, TableRows) and table.key:
        return _unparsed(table.inputs[0])
    return attached(TableOutput(table, 'changes', key))


def _settle_form(table: TableInput) -> None:
    """Decides whether the records are rows, changes or messages, and tells the source how they are read."""
    origin = table.origin
    if table.form == ROWS and isinstance(origin, Source) and origin.envelope:
        if traits_of(origin.path).changes != 'tombstones':
            table.form = CHANGES
        elif table.key:
            table.form = MESSAGES
    if table.form == CHANGES and table.time_field:
        problem = f'timeField cannot add {table.time_field} to the rows inside changes'
        raise GraphError(f'{problem}; remove it, and use a time that the rows have')
    if table.form == ROWS and isinstance(origin, Source) and not table.has_lines:
        keyed = 'looked up' if table.is_looked_up else 'keyed'
        origin.queried_as = keyed if table.key and origin.queried_as != 'rows' else 'rows'


def _history_of(table: TableInput, reference: Reference, paths: Mapping[str, str], outline: Outline) -> Node | None:
    """The node that reads the history of timed(), if there is one."""
    if reference.history is False:
        return None
    if not isinstance(table.origin, Source) or table.node.is_timed:
        remedy = 'call timed(history=) on the stream, and read it without timed() in the query'
        raise GraphError(f'history of timed() needs a source, and {table.name} comes from a step; {remedy}')
    if table.form != ROWS or table.key or table.has_lines:
        found = 'has lines of text' if table.has_lines else 'has rows that change'
        raise GraphError(f'history of timed() needs rows that are only added, and {table.name} {found}; remove it')
    if reference.history is True:
        if table.origin.follow:
            raise GraphError(f'the history {table.name} is followed, so it would never end; read it without follow')
        return table.node
    path = paths.get(reference.history, reference.history)
    return declare_source(replace(reference, csv=None, is_parquet=False), path, False, False, outline.column_names)


def _add_clock(table: TableInput, reference: Reference, history: Node | None) -> None:
    """The host takes the clock out again if it finds that the source is a single file (`Graph.use_clocks`)."""
    if reference.time is None:
        return
    table.has_late = reference.late is not None
    table.ahead = microseconds('timed()', 'ahead', reference.ahead) or table.ahead
    origin = table.origin
    if not isinstance(origin, Source) or table.node.is_timed:
        if reference.idle is not None or reference.skip_idle is not None:
            option = 'skip_idle' if reference.idle is None else 'idle'
            problem = f'{option} of timed() needs a source, and {table.name} comes from a step'
            remedy = f'call timed({option}=) on the stream, and read it without timed() in the query'
            raise GraphError(f'{problem}; {remedy}')
        return
    is_topic = traits_of(origin.path).holds == 'messages'
    if table.form != ROWS and not is_topic and reference.idle is None:
        return  # these changes have one order, and so one watermark
    table.node = table.clock = TableClock(table.node, reference)
    table.clock.keeps_key_order = table.form != ROWS or bool(table.key and (is_topic or reference.view))
    table.clock.needs_file_order = table.clock.keeps_key_order and not is_topic
    table.clock.handles_late = table.has_late_reader
    if history is not None:
        table.clock.set_history(history, reference.history_key)
    table.clock.attach()
