"""Translates a place in the text of a query to a position in the file that has it."""

from __future__ import annotations

import os
import re
from functools import lru_cache
from typing import NamedTuple

TYPE_CHECKING = False
if TYPE_CHECKING:
    import ast

    from ..sql.api import Place
    from ..sql.script.parameters import Binding


class QueryFile(NamedTuple):
    """A `.sql` file, or with `line`, the Python file that calls `sql()` there."""

    path: str
    line: int | None = None
    binding: Binding | None = None

    def position_of(self, place: Place) -> str:
        """FILE:LINE:COLUMN. A query that Python has computed may have only the line of its call."""
        name = os.path.basename(self.path)
        if self.binding is not None:
            place = self.binding.as_written(place)
        found = place if self.line is None else _in_python(self.path, self.line, place)
        return f'{name}:{self.line}' if found is None else f'{name}:{found.line}:{found.column}'


class Mention(NamedTuple):
    """The place at which a query names a source or sink. Its position takes time to find, so that is done on demand."""

    file: QueryFile
    place: Place

    def position(self) -> str:
        return self.file.position_of(self.place)


def _in_python(path: str, line: int, place: Place) -> Place | None:
    """Escapes, indentation and joined strings shift the characters, so this counts the copies of the word at fault."""
    import linecache

    lines = linecache.getlines(path)
    source = ''.join(lines)
    word = re.match(r'\w+|\S', place.sql[place.at :])
    written = _expression_of(source, line, place.sql)
    if written is None:
        return None

    def index_of(number: int, byte: int) -> int:
        return sum(map(len, lines[: number - 1])) + len(lines[number - 1].encode()[:byte].decode())

    assert written.end_lineno is not None and written.end_col_offset is not None
    start = index_of(written.lineno, written.col_offset)
    end = index_of(written.end_lineno, written.end_col_offset)
    if (verbatim := source.find(place.sql, start, end)) >= 0:
        return place._replace(sql=source, at=verbatim + place.at)
    if word:
        pattern = re.compile(f'(?={re.escape(word[0])})')
        in_query = [match.start() for match in pattern.finditer(place.sql)]
        in_file = [match.start() for match in pattern.finditer(source, start, end)]
        if len(in_query) == len(in_file):
            start = in_file[in_query.index(place.at)]
    return place._replace(sql=source, at=start)


def _expression_of(source: str, line: int, sql: str) -> ast.expr | None:
    """The nearest string that is the query, or else the first argument of the call in that line."""
    import ast

    nodes = _strings_and_calls(source)
    strings = [node for node in nodes if isinstance(node, ast.Constant) and node.value == sql]
    if strings:
        return min(strings, key=lambda string: abs(string.lineno - line))
    calls = [node for node in nodes if isinstance(node, ast.Call) and node.lineno == line and node.args]
    queries = [call.args[0] for call in calls if ast.unparse(call.func).endswith('sql')]
    return queries[0] if len(queries) == 1 else None


@lru_cache(maxsize=1)  # a file may have many queries
def _strings_and_calls(source: str) -> list[ast.expr]:
    import ast
    import warnings

    try:
        with warnings.catch_warnings():
            warnings.simplefilter('ignore')  # Python has shown them when it loaded the file
            tree = ast.parse(source)
    except (SyntaxError, ValueError):  # such as a notebook cell with magic commands
        return []
    return [node for node in ast.walk(tree) if isinstance(node, (ast.Constant, ast.Call))]
