"""Reads the user's query before it is bound: which tables it names, and whether it does anything that is refused.

DuckDB never opens a source. Each one in the query is replaced with a numbered table, and becomes a `Reference`:

    FROM timed(csv('orders.csv'), 'ts')   becomes   FROM __input0 AS orders
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from functools import cached_property
from typing import Any

from ..._dataclass import dataclass, replace
from ..._file_urls import files_url
from ..._time import duration
from ..duckdb.errors import SqlError, at_place
from ..duckdb.functions import AGGREGATE_MACROS, AGGREGATES, CLOCK_KEYWORDS, TABLE_FUNCTIONS, VOLATILE
from ..duckdb.syntax import Syntax, Tree, arguments, columns_in, constant_of, function_name, is_constant, walk
from ..duckdb.text import default_alias
from ..script.limits import check_size, check_tree
from ..script.lookups import tables_by_side
from ..script.script import read_script
from .clock_calls import clock_calls
from .csv_options import (
    SOURCE_USAGE,
    check_date_formats,
    csv_arguments,
    files_arguments,
    lines_arguments,
    source_options,
)
from .duckdb_readers import READER_FORMATS, reader_arguments
from .history_options import history_options
from .late_rows import LATE_USAGE, LateView, late_name
from .timed_views import TimedViews

_QUERY_NODES = ('SELECT_NODE', 'SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE', 'CTE_NODE')
# The clauses in which a collation cannot reach a key.
_WITHOUT_KEYS = ('where_clause', 'having', 'orders')
_TIMED_USAGE = "write timed('orders.csv', 'time_column', late := '10s', idle := '1m')"
_VIEW_USAGE = "use a view or CTE, as in WITH e AS (SELECT *, epoch_ms(ms) AS ts FROM 'a.jsonl') FROM timed(e, 'ts')"
_DURATIONS = ('late', 'idle', 'skip_idle', 'ahead')
_TIMED_ARGUMENTS = ('source', 'column', *_DURATIONS, 'history', 'key')


@dataclass(frozen=True)
class Reference:
    """A table that a query names. `time`, `late`, `idle`, `skip_idle` and `ahead` are the arguments of `timed(...)`.

    So are `history` and `history_key`. The history is a path, or True if the table is its own.

    If that reads the table through a `view`, `time` is a column of the view.

    `csv`, `lines` and `source` are the options of the function of that name, if it reads the table.
    `read_json()` sets `is_json`, `read_parquet()` sets `is_parquet`, and the option `filename = true` sets
    `shows_filename`, as `union_by_name = true` does `unites_columns` (`duckdb_readers.py`).

    With `late_of`, it is no source, but stands for the late rows of that table (`late_rows.py`).
    """

    name: str
    is_quoted: bool
    time: str | None = None
    late: str | None = None
    csv: Mapping[str, Any] | None = None
    lines: Mapping[str, Any] | None = None
    source: Mapping[str, Any] | None = None
    idle: str | None = None
    view: str | None = None
    skip_idle: str | None = None
    ahead: str | None = None
    late_of: str | None = None
    history: str | bool = False
    history_key: tuple[str, ...] = ()
    is_json: bool = False
    is_parquet: bool = False
    shows_filename: bool = False
    unites_columns: bool = False

    @property
    def read_options(self) -> tuple[object, ...]:
        """What all mentions of one table must agree on."""
        return self.csv, self.lines, self.source, self.is_json, self.shows_filename


def input_name(index: int) -> str:
    return f'__input{index}'


class Query:
    """A parsed query. In `node`, the Nth of the `references` is the table `input_name(N)`."""

    def __init__(self, syntax: Syntax, sql: str) -> None:
        self.sql = sql
        self._syntax = syntax
        self.time_zone = syntax.time_zone
        self.references: dict[str, Reference] = {}
        self.places: dict[str, Tree] = {}  # the node that first names each table, for errors
        self.takes_time: dict[str, Tree] = {}  # the calls of timed() without a column, by their tables
        check_size(sql)
        self.script = read_script(syntax, sql)
        check_tree(self.script.node)
        self._views = TimedViews(syntax, self.error)
        self.node: Tree = self._rewritten(self.script.node, frozenset())
        self._views.check_readers(self.node, list(self.references))
        self._check_late_rows()

    @cached_property
    def _sides(self) -> tuple[list[str], list[str]]:
        if 'lookup' not in self.sql.lower():
            return [], []
        within, elsewhere = tables_by_side(self.node)
        return self._written_names(within), self._written_names(elsewhere)

    def _written_names(self, inputs: Collection[str]) -> list[str]:
        return [name for number, name in enumerate(self.references) if input_name(number) in inputs]

    @property
    def looked_up(self) -> list[str]:
        """The tables that are read within a `lookup()`."""
        return self._sides[0]

    @property
    def read_directly(self) -> list[str]:
        """If there is a `lookup()`, the tables that are also or only read outside of one."""
        return self._sides[1]

    def error(self, message: str, node: Tree) -> SqlError:
        return at_place(message, self.sql, node.get('query_location'))

    def volatile(self, column_names: Collection[str]) -> tuple[str, Tree] | None:
        """The name and node of the first thing that may give another result each time."""
        for node in walk(self.node):
            name = function_name(node)
            if name in VOLATILE or (name == 'age' and len(arguments(node)) == 1):
                return f'{name}()', node
            word = '.'.join(node['column_names']).lower() if node.get('class') == 'COLUMN_REF' else ''
            if word in CLOCK_KEYWORDS and word not in column_names:
                return word, node
            if node.get('sample'):
                return 'sampling', node
        return None

    def is_row_by_row(self, output: Tree | None = None) -> bool:
        """Whether it, or that output, only filters and converts the rows of one table, whatever their columns are."""
        query = output or self.node
        if query['type'] != 'SELECT_NODE' or query['from_table']['type'] != 'BASE_TABLE' or query['cte_map']['map']:
            return False
        is_grouped = query['aggregate_handling'] != 'STANDARD_HANDLING' or query['group_expressions'] or query['having']
        if is_grouped or query['modifiers']:
            return False
        aggregates = AGGREGATES | AGGREGATE_MACROS
        for node in walk(query):
            if node.get('class') in ('SUBQUERY', 'WINDOW') or function_name(node) in aggregates:
                return False
        return not clock_calls(query)

    def collated_key(self) -> Tree | None:
        """The first COLLATE outside of filters and sort orders. Even in a select list it may reach a key."""
        if 'collate' not in self.sql.lower():
            return None
        harmless: set[int] = set()
        for node in walk(self.node):
            for clause in _WITHOUT_KEYS:
                harmless.update(map(id, walk(node.get(clause))))
        for node in walk(self.node):
            if node.get('class') == 'COLLATE' and id(node) not in harmless:
                return node
        return None

    def _rewritten(self, tree: Any, ctes: frozenset[str]) -> Any:
        """A copy of a tree with numbered inputs for its sources. `ctes` has the names of the CTEs in scope."""
        if isinstance(tree, list):
            return [self._rewritten(item, ctes) for item in tree]
        if not isinstance(tree, dict) or is_constant(tree):
            return tree
        if 'cte_map' in tree:
            with self._views.scope():
                return self._query(tree, ctes)
        kind = tree.get('type')
        if kind == 'BASE_TABLE':
            name = '.'.join(tree['qualified_name']['path'])
            if name.lower() in ctes:
                self._views.note_reader(name, tree)
                return tree
            start = tree['query_location']
            is_quoted = self.sql.encode()[start : start + 1] == b"'" or _is_path(name)
            return self._input(tree, Reference(name, is_quoted))
        if kind == 'TABLE_FUNCTION':
            name = function_name(tree['function'])
            if name == 'timed':
                return self._timed(tree, ctes)
            if name == 'late':
                return self._late(tree)
            if name in ('csv', 'lines', 'source'):
                read_call = {'csv': self._csv, 'lines': self._lines, 'source': self._source}[name]
                return self._input(tree, read_call(tree['function'], tree))
            if name == 'files':
                return self._input({**tree, 'alias': tree.get('alias') or name}, self._files(tree['function'], tree))
            if name in READER_FORMATS:
                return self._input(tree, self._reader(tree['function'], tree))
            if name not in TABLE_FUNCTIONS:
                remedy = "Name a source in quotes, as in FROM 'orders.csv' or FROM 'sqlite:FILE/TABLE'."
                raise self.error(f'the table function {name}() is not available. {remedy}', tree)
        if kind == 'SHOW_REF' and not tree.get('query'):
            raise self.error('SHOW is not available, because a job has no catalog.', tree)
        if tree.get('class') == 'PARAMETER':
            name = tree['identifier']
            remedy = f"pass --param {name}=VALUE, or in Python params={{'{name}': VALUE}}"
            raise self.error(f'the parameter ${name} has no value; {remedy}', tree)
        return {name: self._rewritten(member, ctes) for name, member in tree.items()}

    def _query(self, node: Tree, ctes: frozenset[str]) -> Tree:
        if node['type'] not in _QUERY_NODES:
            raise SqlError(f'the SQL must be a query; {node["type"].partition("_")[0]} cannot run as a job.')
        definitions = []
        for cte in node['cte_map']['map']:
            definitions.append(self._rewritten(cte, ctes))
            self._views.define(definitions)
            ctes |= {cte['key'].lower()}
        if node['type'] == 'RECURSIVE_CTE_NODE':
            ctes |= {node['cte_name'].lower(), f'recurring.{node["cte_name"].lower()}'}
        # Tables are numbered as they are found, so those of the FROM clause precede those of other subqueries.
        names = sorted(node.keys() - {'cte_map'}, key=lambda name: (name != 'from_table', name))
        members = {name: self._rewritten(node[name], ctes) for name in names}
        return {**members, 'cte_map': {'map': definitions}}

    def _timed(self, table: Tree, ctes: frozenset[str]) -> Tree:
        """Replaces a call of timed() with its source or view, and records the event time."""
        given = self._timed_arguments(table)
        # Without a column, timed(stream) takes the event time that an earlier step has given the stream.
        stream = '.'.join(given['source'].get('column_names', ())) if list(given) == ['source'] else ''
        if stream and stream.lower() not in ctes:
            self.takes_time.setdefault(stream, table)
            return self._input(table, Reference(stream, is_quoted=False))
        if 'source' not in given or 'column' not in given:
            raise self.error(f'timed() needs a source and a column; {_TIMED_USAGE}', table)
        timing: dict[str, Any] = dict.fromkeys(_DURATIONS)
        for name in _DURATIONS:
            if name in given:
                timing[name] = self._duration(name, given[name], table)
        if 'idle' in given and 'skip_idle' in given:
            raise self.error('timed(): skip_idle never moves time by the clock, and idle does. Remove one.', table)
        try:
            timing.update(history_options(given))
        except ValueError as error:
            raise self.error(str(error), table) from None
        timing['time'] = self._word(given['column'])
        source = given['source']
        if function_name(source) == 'csv':
            reference = self._csv(source, table)
        elif function_name(source) in READER_FORMATS:
            reference = self._reader(source, table)
        elif function_name(source) == 'source':
            reference = self._source(source, table)
        else:
            name = self._word(source)
            is_quoted = 'literal' in source
            if not is_quoted and name.lower() in ctes:
                return self._timed_view(table, name, timing)
            reference = Reference(name, is_quoted)
        return self._input(table, replace(reference, **timing))

    def _timed_arguments(self, table: Tree) -> dict[str, Tree]:
        given = {}
        for position, argument in enumerate(table['function']['arguments']):
            name = (argument.get('name') or '').lower()
            if not name and position < len(_TIMED_ARGUMENTS):
                name = _TIMED_ARGUMENTS[position]
            if name not in _TIMED_ARGUMENTS or name in given:
                raise self.error(f'timed() has an unknown or repeated argument; {_TIMED_USAGE}', table)
            given[name] = argument['expression']
        return given

    def _timed_view(self, table: Tree, view: str, timing: Mapping[str, Any]) -> Tree:
        """Gives the event time to the table that the view reads."""
        inputs = [input_name(number) for number in range(len(self.references))]
        index = inputs.index(self._views.source_of(view, table))
        reference = list(self.references.values())[index]
        if reference.time is not None and reference.view is None:
            raise self.error(f'{reference.name} already has event time. Read {view} without timed().', table)
        self._give_time(replace(reference, **timing, view=view.lower()), table)
        return self._views.timed(view, timing['time'], index, table)

    def _late(self, call: Tree) -> Tree:
        """Replaces a call of late() with the late rows of its view or source."""
        given = call['function']['arguments']
        argument = given[0]['expression'] if len(given) == 1 and not given[0]['name'] else {}
        name = '.'.join(argument['column_names']) if 'column_names' in argument else None
        path = constant_of(argument) if argument else None
        if name is None and not isinstance(path, str):
            raise self.error(f'late() takes the name of a timed view; {LATE_USAGE}', call)

        def late_rows(source: str, table: Tree) -> Tree:
            return self._input(table, Reference(late_name(source), is_quoted=False, late_of=source))

        def late_input(table: Tree) -> Tree:
            inputs = {input_name(number): source for number, source in enumerate(self.references)}
            if table['table_name'] not in inputs:
                raise self.error(f'late() cannot read the recursive view {name}.', call)
            return late_rows(inputs[table['table_name']], {**table, 'query_location': call['query_location']})

        if name is not None and (cte := self._views.cte_named(name)) is not None:
            view = LateView(self._syntax, self._views, late_input, lambda text: self.error(text, call))
            return view.of(cte, call)
        source = name or str(path)
        return late_rows(source, {**call, 'alias': call.get('alias') or default_alias(source)})

    def _check_late_rows(self) -> None:
        """Checks that each late() reads a timed table. This runs last, because timed() may come later in the text."""
        for name, reference in self.references.items():
            source = self.references.get(reference.late_of or '')
            if reference.late_of is not None and (source is None or source.time is None):
                problem = f'{reference.late_of} has no late rows, because this query does not read it with timed()'
                raise self.error(f'{problem}; {LATE_USAGE}', self.places[name])

    def _csv(self, call: Tree, table: Tree) -> Reference:
        try:
            path, options = csv_arguments(call)
            check_date_formats(options.get('dateformat', ()), self._syntax)
        except ValueError as error:
            raise self.error(str(error), table) from None
        return Reference(path, is_quoted=True, csv=options)

    def _reader(self, call: Tree, table: Tree) -> Reference:
        try:
            path, csv, common = reader_arguments(call)
            check_date_formats((csv or {}).get('dateformat', ()), self._syntax)
        except ValueError as error:
            raise self.error(str(error), table) from None
        kind = READER_FORMATS[function_name(call)]
        reference = Reference(path, is_quoted=True, csv=csv, shows_filename=common['filename'])
        reference = replace(reference, unites_columns=common['union_by_name'])
        return replace(reference, is_json=kind == 'json', is_parquet=kind == 'parquet')

    def _source(self, call: Tree, table: Tree) -> Reference:
        try:
            options = source_options(call)
        except ValueError as error:
            raise self.error(str(error), table) from None
        given = call['arguments']
        first: Tree = given[0]['expression'] if given and not given[0]['name'] else {}
        if function_name(first) == 'csv':
            return replace(self._csv(first, table), source=options)
        if function_name(first) in READER_FORMATS:
            return replace(self._reader(first, table), source=options)
        if function_name(first) == 'files':
            return replace(self._files(first, table), source=options)
        if function_name(first) == 'lines':
            return replace(self._lines(first, table), source=options)
        if not isinstance(path := constant_of(first), str):
            raise self.error(f'source() needs a path or a URL in quotes; {SOURCE_USAGE}', table)
        return Reference(path, is_quoted=True, source=options)

    def _lines(self, call: Tree, table: Tree) -> Reference:
        try:
            path, options = lines_arguments(call)
        except ValueError as error:
            raise self.error(str(error), table) from None
        return Reference(path, is_quoted=True, lines=options)

    def _files(self, call: Tree, table: Tree) -> Reference:
        try:
            return Reference(files_url(*files_arguments(call)), is_quoted=True)
        except ValueError as error:
            raise self.error(str(error), table) from None

    def _word(self, node: Tree) -> str:
        """The text of an argument of timed() that is a name or a string."""
        if node['class'] == 'COLUMN_REF':
            return '.'.join(node['column_names'])
        if node['class'] == 'CONSTANT' and node['literal']['kind'] == 'STRING':
            return str(node['literal']['text'])
        is_computed = any(part.get('class') == 'COLUMN_REF' for part in walk(node))
        remedy = _VIEW_USAGE if is_computed else _TIMED_USAGE
        raise self.error(f'this argument of timed() must be a name or a string; {remedy}', node)

    def _duration(self, name: str, node: Tree, table: Tree) -> str:
        """The argument `name` of timed() as a string such as '10s'. It may be written as an INTERVAL."""
        is_interval = function_name(node).startswith('to_') or node['class'] == 'CAST'
        if is_interval and not columns_in(node):
            seconds = self._syntax.evaluate(f'epoch(({self._syntax.text(node)})::INTERVAL)')
            text = f'{seconds}s'
        else:
            text = self._word(node)
        try:
            length = duration(text)
        except ValueError as error:
            raise self.error(f'timed(): {str(error).removesuffix(", or a timedelta")}', table) from None
        if name != 'late' and length <= 0:
            raise self.error(f'timed(): {name} must be above zero', table)
        return text

    def _give_time(self, reference: Reference, table: Tree) -> None:
        name = reference.name
        known = self.references[name]
        if known.time is not None and known.view != reference.view:
            remedy = 'Call timed() once, in a view, and filter that for each reader.'
            raise self.error(f'{name} is timed twice, but a source has one event time. {remedy}', table)
        if known.time is not None and replace(reference, is_quoted=known.is_quoted) != known:
            raise self.error(f'{name} is timed twice, with different arguments. Use the same.', table)
        self.references[name] = reference

    def _input(self, table: Tree, reference: Reference) -> Tree:
        """Records a reference, and returns the node of its numbered input, which replaces `table`."""
        known = self.references.setdefault(reference.name, reference)
        if known.read_options != reference.read_options:
            raise self.error(f'{reference.name} is read twice, with different options. Use the same.', table)
        if (known.time is None) != (reference.time is None) and not self.script.is_plain and not known.view:
            problem = f'{reference.name} is read with and without timed(), but its late rows would be missing from both'
            raise self.error(f'{problem}. Put timed() into a view, and read only that.', table)
        if reference.time is not None:
            self._give_time(reference, table)
        if reference.is_parquet:
            self.references[reference.name] = replace(self.references[reference.name], is_parquet=True)
        self.places.setdefault(reference.name, table)
        name = input_name(list(self.references).index(reference.name))
        kept: Tree = {key: table[key] for key in ('sample', 'column_name_alias', 'query_location') if key in table}
        alias = table.get('alias') or default_alias(reference.name)
        return {**kept, 'type': 'BASE_TABLE', 'alias': alias, 'table_name': name, 'qualified_name': {'path': [name]}}


def _is_path(name: str) -> bool:
    return re.fullmatch(r'\w+', name) is None
