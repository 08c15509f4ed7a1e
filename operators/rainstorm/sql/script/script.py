"""Turns the statements of a script into the tree of one query, whose nodes keep their places in the script.

Views become CTEs. So do several outputs, and the query then selects the columns of them all:

    WITH sales AS MATERIALIZED (...),
         __output0 AS MATERIALIZED (SELECT country, sum(price) FROM sales GROUP BY 1),
         __output1 AS MATERIALIZED (SELECT product, sum(price) FROM sales GROUP BY 1)
    FROM __output0, __output1

That product is never computed. It only makes DuckDB bind and optimize the outputs together (`compile/outputs.py`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from ..._dataclass import dataclass
from ..duckdb.errors import SqlError, at_place
from ..duckdb.syntax import Syntax, Tree, function_name, walk
from ..duckdb.text import commas, identifier
from .copies import Destination, read_copy
from .followed_views import copied_view, cte_name, with_followed_views
from .loads import Load, read_load
from .lookups import mark_lookups
from .macros import Macros
from .statements import NAME, Span, statements_of
from .window_calls import refuse_table_arguments
from .windows import with_windows

_CREATE = r'CREATE\s+(?:OR\s+REPLACE\s+)?(?:TEMP(?:ORARY)?\s+)?(?:{})\b(?:\s+IF\s+NOT\s+EXISTS\b)?'
CREATE_VIEW = _CREATE.format('VIEW')
_TO_TABLE = "COPY (SELECT ...) TO 'postgres://app@db/shop/totals'"
_SOURCE = "CREATE VIEW orders AS FROM source('kafka://broker/orders', key := 'id')"
_WATERMARK = (
    "For a file with a WATERMARK, write CREATE VIEW orders AS FROM timed('orders.jsonl', 'ts', late := '5s'), and for "
    '''its windows SELECT window_start, ... FROM tumble(orders, "ts", INTERVAL '5 minutes') GROUP BY window_start.'''
)
# Statements of other systems that a job refuses, each with what to write instead.
_OTHER_SPELLINGS = {
    _CREATE.format(r'MATERIALIZED\s+VIEW'): f'Write CREATE VIEW, and keep a table up to date with {_TO_TABLE}.',
    _CREATE.format('SOURCE|STREAM'): f'Write {_SOURCE}.',
    _CREATE.format('TABLE'): f'Read a table with {_SOURCE}, and write one with {_TO_TABLE}. {_WATERMARK}',
    _CREATE.format('SINK') + r'|INSERT(?:\s+INTO)?\b': f'Write {_TO_TABLE}.',
    r'(?:CREATE|DROP|ALTER|UPDATE|DELETE|MERGE|SET|PRAGMA|ATTACH|USE|INSTALL|CALL|BEGIN|COMMIT)\b': (
        "The statements are LOAD 'file.py', CREATE VIEW, CREATE MACRO, COPY ... TO 'url' and a final SELECT."
    ),
}


def output_name(index: int) -> str:
    return f'__output{index}'


@dataclass(frozen=True)
class Script:
    node: Tree
    # One for each output.
    destinations: Sequence[Destination]
    # Whether it is nothing but a SELECT.
    is_plain: bool
    # The statement of each view and output, by the name of its CTE.
    texts: Mapping[str, str]
    # The names of the views that stand for views in PostgreSQL, by those of their CTEs.
    followed_views: Mapping[str, str]
    # For each output, the followed view that it only copies, if any.
    copied_views: Sequence[str | None] = ()
    # For each output, all followed views that it reads.
    read_views: Sequence[Sequence[str]] = ()
    loads: Sequence[Load] = ()


def read_script(syntax: Syntax, sql: str) -> Script:
    """Reads a single query, or else several statements. Raises SqlError."""
    try:
        query = syntax.parse(sql)
    except SqlError:
        if '\0' in sql or not (statements := statements_of(sql)):
            raise
    else:
        query = with_windows(syntax, sql, mark_lookups(syntax, sql, query), {})
        return Script(query, [Destination()], is_plain=True, texts={output_name(0): sql.strip()}, followed_views={})
    reader = _Reader(syntax, sql)
    for statement in statements:
        refuse_table_arguments(statement)
        reader.read(statement, is_last=statement is statements[-1])
    if not reader.outputs:
        raise SqlError("the SQL writes nothing. End it with a SELECT, or add COPY view TO 'url'.")
    return Script(
        node=reader.combined(),
        destinations=reader.destinations,
        is_plain=False,
        texts=reader.texts,
        followed_views=reader.followed_views,
        copied_views=reader.copied_views,
        read_views=[reader.followed_by(output) for output in reader.outputs],
        loads=reader.loads,
    )


class _Reader:
    def __init__(self, syntax: Syntax, sql: str) -> None:
        self._syntax = syntax
        self._sql = sql
        self._macros = Macros(syntax, sql)
        self._views: dict[str, Tree] = {}  # as CTEs, by their names in lower case
        self.outputs: list[Tree] = []
        self.destinations: list[Destination] = []
        self.texts: dict[str, str] = {}
        self.followed_views: dict[str, str] = {}
        self.copied_views: list[str | None] = []
        self.loads: list[Load] = []
        self._text = ''  # of the statement that is being read

    def read(self, statement: Span, is_last: bool) -> None:
        self._text = statement.text
        if statement.take(r'LOAD\b')[0]:
            self.loads.append(read_load(statement))
            return
        readers: dict[str, Callable[[Span], None]] = {
            CREATE_VIEW: self._view,
            r'CREATE FOLLOWED VIEW\b': self._followed_view,
            _CREATE.format('MACRO|FUNCTION'): self._macros.define,
            r'COPY\b': lambda rest: self._output(*read_copy(self._syntax, rest)),
        }
        for pattern, read in readers.items():
            keywords, rest = statement.take(pattern)
            if keywords:
                read(rest)
                return
        for pattern, remedy in _OTHER_SPELLINGS.items():
            if keywords := statement.take(pattern)[0]:
                words = ' '.join(keywords.text.upper().split())
                raise statement.error(f'{words} cannot run in a job. {remedy}')
        query = statement.query(self._syntax)
        if not is_last:
            raise statement.error("only the last statement can be a SELECT. Write COPY (SELECT ...) TO 'url'.")
        self._output(query, Destination())

    def _view(self, definition: Span, cte: str | None = None) -> None:
        name, rest = definition.take(NAME)
        listed, rest = rest.take_group()
        keyword, query = rest.take(r'AS\b')
        columns = [item.take(NAME) for item in listed.items()] if listed else []
        if not (name and keyword) or any(other or not column for column, other in columns):
            raise definition.error('invalid view; write CREATE VIEW name AS SELECT ...')
        cte = cte or name.name
        if cte.lower() in self._views:
            raise name.error(f'the view {name.name} is defined twice')
        tree = self._expanded(query.query(self._syntax))
        if columns:  # They go on a subquery, where DuckDB refuses too many names. On a CTE it would ignore them.
            names = commas(identifier(column.name) for column, _ in columns)
            inner = tree
            tree = self._syntax.parse(f'FROM (SELECT 1) AS {identifier(name.name)}({names})')
            tree['from_table']['subquery']['node'] = inner
        self._views[cte.lower()] = self._cte(cte, tree)
        self.texts[cte] = self._text

    def _followed_view(self, definition: Span) -> None:
        name = definition.take(NAME)[0].name
        cte = cte_name(name, self._sql, len(self.followed_views))
        self._view(definition, cte)
        self.followed_views[cte] = name

    def _output(self, query: Tree, destination: Destination) -> None:
        self.texts[output_name(len(self.outputs))] = self._text
        self.outputs.append(self._expanded(query))
        self.destinations.append(destination)
        self.copied_views.append(copied_view(self.outputs[-1], self.followed_views, self._views.values()))

    def _expanded(self, query: Tree) -> Tree:
        """Rewrites the macros, lookups, followed views and windows of one statement into ordinary SQL."""
        for call in walk(query):
            if function_name(call) != 'source' or not call['arguments']:
                continue
            source = call['arguments'][0]['expression']
            name = _name_of(source)
            if name.lower() in self._views:
                problem = f'source() takes a path or a URL, and {name} is a view. Move the call into it.'
                raise at_place(problem, self._sql, source['query_location'])
        expanded = mark_lookups(self._syntax, self._sql, self._macros.expanded(query))
        expanded = with_followed_views(expanded, {name: cte for cte, name in self.followed_views.items()})
        return with_windows(self._syntax, self._sql, expanded, self._views)

    def _cte(self, name: str, query: Tree) -> Tree:
        cte: Tree = self._syntax.parse(f'WITH {identifier(name)} AS (SELECT 1) SELECT 1')['cte_map']['map'][0]
        cte['value']['query_node'] = query
        return cte

    def combined(self) -> Tree:
        """The one query for the whole script. A single output needs no CTE, unless its own would hide a view."""
        views = self._used_views(self.outputs)
        first, *others = self.outputs
        own = first['cte_map']['map']
        hides_view = any(cte['key'].lower() in self._views for cte in own)
        if not (others or hides_view):
            return {**first, 'cte_map': {'map': [*views, *own]}}
        outputs = [self._cte(output_name(n), query) for n, query in enumerate(self.outputs)]
        if others:
            outputs = [_materialized(cte) for cte in outputs]
        product = self._syntax.parse(f'FROM {commas(cte["key"] for cte in outputs)}')
        return {**product, 'cte_map': {'map': [*views, *outputs]}}

    def followed_by(self, output: Tree) -> list[str]:
        """The followed views that an output reads, perhaps through other views."""
        used = self._used_views([output]) if self.followed_views else []
        return [self.followed_views[cte['key']] for cte in used if cte['key'] in self.followed_views]

    def _used_views(self, outputs: list[Tree]) -> list[Tree]:
        """The CTEs of the views that these outputs need.

        An unused one is left out, because it would open its sources. A shared one is materialized, so that it is
        computed once.
        """
        readers = _tables_in(outputs)
        used = []
        copied = _late_views(outputs)  # late() needs a view's definition, but does not read its rows
        for name, cte in reversed(self._views.items()):
            if readers[name] or name in copied:
                used.append(_materialized(cte) if readers[name] > 1 else cte)
                readers += _tables_in(cte)
                copied |= _late_views(cte)
        return used[::-1]


def with_materialized_views(query: Tree, views: Collection[str]) -> Tree:
    ctes = [_materialized(cte) if cte['key'] in views else cte for cte in query['cte_map']['map']]
    return {**query, 'cte_map': {'map': ctes}}


def _materialized(cte: Tree) -> Tree:
    return {**cte, 'value': {**cte['value'], 'materialized': 'CTE_MATERIALIZE_ALWAYS'}}


def _late_views(tree: Any) -> set[str]:
    names: set[str] = set()
    for call in walk(tree):
        if function_name(call) == 'late':
            names.update(_name_of(argument['expression']).lower() for argument in call['arguments'])
    return names


def _tables_in(tree: Any) -> Counter[str]:
    """How often it reads each name, in lower case, as a table or through timed()."""
    names = []
    for node in walk(tree):
        if node.get('type') == 'BASE_TABLE':
            names.append('.'.join(node['qualified_name']['path']))
        elif function_name(node) == 'timed':
            for position, argument in enumerate(node['arguments']):
                if position == 0 or argument['name'].lower() == 'source':
                    names.append(_name_of(argument['expression']))
    return Counter(name.lower() for name in names)


def _name_of(argument: Tree) -> str:
    """DuckDB parses the name of a view in a call as a column. Any other argument has no name."""
    return '.'.join(argument.get('column_names', ()))
