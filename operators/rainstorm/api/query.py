"""`rainstorm.sql`."""

from __future__ import annotations

import os
import sys

from .._bytecode import IS_STARTED, kept_bytecode
from .._files import Format
from .._table import Dialect
from .._warnings import warn
from ..graph.nodes import GraphError, Node, Source
from ..graph.query import CHANGES, MESSAGES, OPTIONS, ROWS, Query, TableClock, TableInput
from ..graph.query_files import QueryFile
from ..graph.refusals import declaring, locating_in
from ..graph.time import microseconds
from ..sql.declaring import Spelling, SqlError, at_place, default_alias, outline_of, time_zone_named
from .functions import source
from .running import declare, is_on_spark
from .stream import Stream, node_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from typing import Any

    from ..sql.api import Outline, Reference

POSTGRES = ('postgres', 'postgresql')
HTTP = ('http', 'https')
JSON_EXTENSIONS = ('json', 'jsonl', 'ndjson')
COMPRESSED = ('gz', 'gzip', 'zst', 'zstd', 'bz2', 'xz', 'zip')


def sql(
    query: str,
    /,
    *,
    follow: bool | Sequence[str] = False,
    types: Mapping[str, str | Mapping[str, str]] | None = None,
    keys: Mapping[str, str | Sequence[str]] | None = None,
    changes: Sequence[str] = (),
    functions: Sequence[Callable[..., Any]] = (),
    unpinned: Sequence[str] = (),
    time_zone: str = 'UTC',
    emit: str | None = None,
    name: str = 'sql',
    **tables: Stream,
) -> Stream:
    """Return a new stream with the results of a query in DuckDB's dialect.

    Bounded input gives the final rows. Followed input gives rows if none can ever be retracted, and otherwise changes
    with `op`, `before` and `after`. A table, a Kafka topic or a file with `keep='last'` holds the current rows.

    Args:
        query: A SELECT, after any views and macros. A quoted table is a file, folder, pattern or URL; '-' is stdin.
        follow: True follows all quoted sources that can be followed; a list follows those that it names.
        types: SQL types by column, as in `{'price': 'DECIMAL(9,2)'}`, or by table and column.
        keys: By table, the columns of its key. A record replaces the row with its key, and a tombstone deletes it.
        changes: The tables whose records are changes, such as those of Debezium. Each needs a key.
        functions: Deterministic Python functions that the query calls. Their annotations give the types.
        unpinned: Packages whose upgrades do not affect the functions.
        time_zone: The zone of `current_date`, of calendar days, and of timestamps that have none: 'Europe/Berlin'.
        emit: 'rows' or 'changes', for a followed deduplication or window function, which can give either.
        name: The name of the step.
        tables: The stream of each table name without quotes.

    Returns:
        A new stream.

    Example:
        >>> import rainstorm
        >>> orders = rainstorm.csv()
        >>> rainstorm.sql('SELECT item, sum(n) AS n FROM orders GROUP BY 1', orders=orders).test('item,n', 'tea,2')
        [{'item': 'tea', 'n': 2}]
    """
    if isinstance(functions, Stream):  # a table of that name
        tables, functions = {**tables, 'functions': functions}, ()
    if isinstance(unpinned, Stream):
        tables, unpinned = {**tables, 'unpinned': unpinned}, ()
    if isinstance(time_zone, Stream):
        tables, time_zone = {**tables, 'time_zone': time_zone}, 'UTC'
    if isinstance(emit, Stream):
        tables, emit = {**tables, 'emit': emit}, None
    caller = sys._getframe(1)
    file = QueryFile(caller.f_code.co_filename, caller.f_lineno)
    try:
        with locating_in(query, file):
            outline = outline_of(query)
            _refuse_script_statements(query, outline)
    except SqlError as error:
        raise GraphError(str(error)) from None
    paths = {table.name: table.name for table in outline.references if table.is_quoted}
    options = follow, types, keys, changes, name, tables, time_zone, emit
    made = query_node(query, outline.references, paths, *options, file=file)
    made.view_text, made.is_script = outline.view_text, outline.is_script
    made.can_reject_rows, made.computes_columns = outline.can_reject_rows, outline.computes_columns
    if functions:
        from .sql_functions import declared_functions

        made.python_functions = declared_functions(functions, _names(unpinned))
    return Stream(made)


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
    tables: Mapping[str, Stream] | None = None,
    time_zone: str = 'UTC',
    emit: str | None = None,
    file: QueryFile | None = None,
) -> Query:
    """`paths` has the path or URL of each quoted table. The other arguments are those of `sql`."""
    if emit not in (None, ROWS, CHANGES):
        raise GraphError(f"{OPTIONS['emit']} must be 'rows' or 'changes', not {emit!r}")
    tables, written = tables or {}, {one.name: one.source or {} for one in references}
    try:
        own_types = {table: _parsed(given) for table, given in (types or {}).items() if not isinstance(given, str)}
        shared_types = _parsed({column: given for column, given in (types or {}).items() if isinstance(given, str)})
        zone = time_zone_named(time_zone)
    except SqlError as error:
        raise GraphError(str(error)) from None
    quoted = [table for table in paths if written[table].get('follow', True)]
    # If no source can be followed, the engine says why.
    followed = [one for one in quoted if _may_grow(paths[one])] or quoted if follow is True else _names(follow or ())
    followed, changes = ([_table_name(one, references) for one in names] for names in (followed, _names(changes)))
    keys = {_table_name(table, references): key for table, key in (keys or {}).items()}
    own_types = {_table_name(table, references): given for table, given in own_types.items()}
    _check_names(OPTIONS['follow'], followed, list(paths))
    for option, given in (('types', own_types), ('keys', keys), ('changes', changes)):
        _check_names(OPTIONS[option], list(given), [one.name for one in references])
    _check_names('an argument of sql()', [table.lower() for table in tables], [one.name.lower() for one in references])
    outline = outline_of(query)

    def table_input(reference: Reference) -> TableInput:
        table, options = reference.name, written[reference.name]
        key = _names(keys.get(table, options.get('key', ())))
        is_changes = table in changes or options.get('changes', False)
        if reference.is_quoted:
            is_followed = table in followed or options.get('follow', False)
            is_table = table in outline.looked_up and table not in outline.read_directly
            is_saved = is_table and is_followed and _is_file(paths[table]) and not (key or is_changes or reference.time)
            has_tombstones = bool(key) and not is_changes
            named = _source(reference, paths[table], is_followed and not is_saved, has_tombstones, outline.column_names)
            named.is_looked_up, named.is_watched = is_table and not named.follow, is_saved
            named.is_follow_optional = follow is True and not scheme_of(paths[table]) and 'follow' not in options
            node: Node = named
        else:
            node = _stream_node(table, tables)
        written_types = _parsed(options.get('types', {}))
        declared = {**_not_overridden(table, written_types, shared_types), **own_types.get(table, {})}
        made = TableInput(table, node, declared, key, CHANGES if is_changes else ROWS)
        made.spelling = _spelling(reference.csv or {})
        made.declares_quote = 'quote' in (reference.csv or {})
        made.is_looked_up, made.takes_inserts = table in outline.looked_up, options.get('inserts', False)
        made.migration = options.get('migration')
        if 'migration' in options and table not in outline.looked_up:
            raise GraphError('migration of source() applies only to a table in lookup(); move it there')
        _settle_form(made)
        made.has_late_reader = table in outline.late_tables
        _add_clock(made, reference)
        return made

    inputs = []
    for reference in references:
        with declaring(query, outline.places[reference.name], file):
            inputs.append(table_input(reference))
    nodes = [one.node for one in inputs] or [node_of(source(_no_table, bounded=True), 'sql()')]
    made = Query(query, inputs, nodes, shared_types, name)
    made.query_file = file
    timed_tables = {reference.name for reference in references if reference.time is not None}
    made.handles_late = bool(timed_tables) and timed_tables <= set(outline.late_tables)
    made.time_zone, made.reads_clock, made.emit = zone, outline.reads_clock, emit
    return made


def _not_overridden(table: str, written: Mapping[str, str], shared: Mapping[str, str]) -> dict[str, str]:
    """The types of `source()` for the columns that the option `types` does not name."""
    prefixes, named = ('', f'{table}.', f'{default_alias(table)}.'), {one.lower() for one in shared}
    return {name: kind for name, kind in written.items() if named.isdisjoint((one + name).lower() for one in prefixes)}


def _no_table(position: int = 0) -> Iterator[Any]:
    """The source of a query without tables, because every job has one."""
    yield from ()


def _names(names: str | Sequence[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _table_name(given: str, references: Sequence[Reference]) -> str:
    """An option may call the table 'data/orders.csv' `orders`, as the query does."""
    names = [one.name for one in references]
    matches = [name for name in names if default_alias(name).lower() == given.lower()]
    return matches[0] if given not in names and len(matches) == 1 else given


def _parsed(types: Mapping[str, str]) -> dict[str, str]:
    if not types:
        return {}
    with kept_bytecode():
        from ..sql.api import parse_sql_type

    return {column: parse_sql_type(text) for column, text in types.items()}


def _check_names(option: str, given: Sequence[str], known: Sequence[str]) -> None:
    for name in given:
        if name not in known:
            choice = f'choose from: {", ".join(known)}' if known else 'remove it'
            raise GraphError(f'{option} names {name!r}, which is not a table of the query; {choice}')


def _stream_node(table: str, streams: Mapping[str, Stream]) -> Node:
    """A JSON source that no step has changed gives the query its text."""
    stream = next((one for name, one in streams.items() if name.lower() == table.lower()), None)
    if stream is None:
        remedy = f"name a source in quotes, as in FROM '{table}.csv'"
        if not OPTIONS['keys'].startswith('--'):
            remedy += f', or pass a stream, as in sql(..., {table}=stream)'
        remedy += (
            f". For a table of PostgreSQL, write FROM 'postgres://USER@HOST/DATABASE/{table}', or create your query "
            'as a view there and name that view'
        )
        raise GraphError(f'there is no table {table}; {remedy}')
    node = node_of(stream, f'the table {table}')
    return node.inputs[0] if node.is_hidden and node.kind == 'transform' else node


def scheme_of(path: str | None) -> str:
    scheme, colon, _ = (path or '').partition(':')
    return scheme.lower().partition('+')[0] if colon else ''


def _is_file(path: str) -> bool:
    return path != '-' and not scheme_of(path)


def _is_listener(path: str) -> bool:
    return scheme_of(path) in HTTP and 'listen=true' in path.partition('?')[2].split('&')


def _may_grow(path: str) -> bool:
    """False for a download and a SQLite table. Only the engine knows whether a path names a Parquet file."""
    scheme = scheme_of(path)
    return _is_listener(path) if scheme in HTTP else scheme != 'sqlite'


def _source(reference: Reference, path: str, follow: bool, has_tombstones: bool, columns: Sequence[str]) -> Source:
    scheme = scheme_of(path)
    is_messages = scheme == 'kafka' and has_tombstones
    envelope = is_messages or (scheme in POSTGRES and follow)
    if reference.lines is not None:
        form = Format('lines', **reference.lines)
    else:
        form = _format_of(path, columns) if reference.csv is None else _csv_format(**reference.csv)
    form.is_log = form.kind == 'lines'
    node = Source(form, None if path == '-' else path, follow, None, envelope)
    node.is_named, node.queried_columns = True, columns if form.is_detected else ()
    node.may_be_view = scheme in POSTGRES and follow
    declare(node)
    return node


def _spelling(options: Mapping[str, Any]) -> Spelling:
    spelling = Spelling()
    if 'thousands' in options:
        spelling['thousands'] = options['thousands']
    if options.get('dateformat'):
        spelling['date_formats'] = options['dateformat']
    return spelling


def _csv_format(encoding: str | None = None, skip: int = 0, **options: Any) -> Format:
    if encoding == 'bytes' and options.keys() & {'quote', 'comment'}:
        raise GraphError("csv(): quote and comment need decoded text; remove encoding := 'bytes'")
    dialect = {name: value for name, value in options.items() if name not in ('thousands', 'dateformat')}
    try:
        return Format('csv', encoding, skip, Dialect(**{'decimal': 'auto', **dialect}))
    except ValueError as error:
        raise GraphError(f'csv(): {error}') from None


def _format_of(path: str, columns: Sequence[str]) -> Format:
    """By name. Otherwise the engine looks at the beginning of the data, and plain Python at that of the first file."""
    scheme = scheme_of(path)
    extensions = [one for one in path.partition('?')[0].lower().split('.')[1:] if one not in COMPRESSED]
    is_json = bool(extensions) and extensions[-1] in JSON_EXTENSIONS
    if scheme in (*POSTGRES, 'sqlite', 'kafka') or _is_listener(path):
        return Format('jsonl')
    kind, has_values = 'jsonl' if is_json else 'csv', False
    if not (IS_STARTED or is_on_spark()):  # Spark's driver looks at the file later
        kind, has_values = _detected_kind(path, kind, columns)
    form = Format(kind, dialect=Dialect(decimal='auto') if kind == 'csv' else None)
    if kind == 'csv' and not (IS_STARTED or is_on_spark()) and _ignores_encoding(path, columns):
        form.encoding = 'windows-1252'
    form.is_detected, form.takes_values, form.has_values = kind == 'csv', True, has_values
    return form


def _ignores_encoding(path: str, columns: Sequence[str]) -> bool:
    """Warns if so. Each file of a folder may have its own encoding."""
    from .._encoding import Unreadable
    from .._text_kind import ignores_encoding

    try:
        if not (os.path.isfile(path) and ignores_encoding(path, columns)):
            return False
    except (Unreadable, OSError):  # reading the file reports this
        return False
    problem = f'the encoding of {path} is unknown, and the query reads no accents in its first rows'
    warn(f'encoding of {path}', f'{problem}; it is read as windows-1252, unless you set csv(..., encoding := ...)')
    return True


def _detected_kind(path: str, usual: str, columns: Sequence[str]) -> tuple[str, bool]:
    """The format, and whether it is JSON whose rows are no objects."""
    from .._encoding import Unreadable
    from .._text_kind import beginning_of, holds_values, kind_of_text
    from ..hosts.inputs import files_of, needs_engine

    if path == '-' or needs_engine(path):
        return usual, False
    try:
        first = files_of(path)[0]
        if not os.path.isfile(first):
            return usual, False
        text, is_all = beginning_of(first)
    except (Unreadable, OSError):  # the file may be there later; otherwise reading it reports this
        return usual, False
    kind = kind_of_text(first, text, is_all, columns) if usual == 'csv' else usual
    if kind == 'doubtful csv':
        advice = 'csv(..., header := true) confirms that, and lines(...) reads every line as a row'
        warn(f'header of {path}', f'the first line of {first} is read as a header, but may be a message; {advice}')
        return 'csv', False
    return kind, kind == 'jsonl' and holds_values(text, is_all)


def _settle_form(table: TableInput) -> None:
    origin = table.origin
    if table.form == ROWS and isinstance(origin, Source) and origin.envelope:
        if scheme_of(origin.path) != 'kafka':
            table.form = CHANGES
        elif table.key:
            table.form = MESSAGES
    if table.form == CHANGES and table.time_field:
        problem = f'timeField cannot add {table.time_field} to the rows inside changes'
        raise GraphError(f'{problem}; remove it, and use a time that the rows have')
    if table.form == ROWS and isinstance(origin, Source) and not table.has_lines:
        keyed = 'looked up' if table.is_looked_up else 'keyed'
        origin.queried_as = keyed if table.key and origin.queried_as != 'rows' else 'rows'


def _add_clock(table: TableInput, reference: Reference) -> None:
    """The host takes the clock out again if it finds that the source is a single file (`Graph.use_clocks`)."""
    if reference.time is None:
        return
    table.ahead = microseconds('timed()', 'ahead', reference.ahead) or table.ahead
    origin = table.origin
    if not isinstance(origin, Source) or table.node.is_timed:
        if reference.idle is not None or reference.skip_idle is not None:
            option = 'skip_idle' if reference.idle is None else 'idle'
            problem = f'{option} of timed() needs a source, and {table.name} comes from a step'
            remedy = f'call timed({option}=) on the stream, and read it without timed() in the query'
            raise GraphError(f'{problem}; {remedy}')
        return
    is_topic = scheme_of(origin.path) == 'kafka'
    if table.form != ROWS and not is_topic and reference.idle is None:
        return  # these changes have one order, and so one watermark
    table.node = table.clock = TableClock(table.node, reference)
    table.clock.keeps_key_order = table.form != ROWS or bool(table.key and (is_topic or reference.view))
    table.clock.needs_file_order = table.clock.keeps_key_order and not is_topic
    table.clock.handles_late = table.has_late_reader
    table.clock.attach()
