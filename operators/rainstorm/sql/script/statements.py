"""Cuts a script into statements, and those into the pieces for which DuckDB gives a syntax tree.

DuckDB gives trees only for queries, so the words around them, as in CREATE VIEW, are matched with patterns. Those run
on a *mask* of the same length, so that they never match inside a string or a comment:

    script   COPY v TO 'a;b.csv'; -- done
    mask     COPY v TO '_______';
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ..._dataclass import dataclass, replace
from ..._patterns import lazy_pattern
from ..duckdb.errors import SqlError, at_place
from ..duckdb.syntax import Syntax, Tree

# A name, as a pattern for `Span.take`.
NAME = r'(?:"_*"|[^\W\d][\w$]*)'
# What the mask hides.
_OPAQUE = lazy_pattern(
    r'(?P<comment>--[^\r\n]*|/\*|\ufeff)'  # a line comment, the start of a block comment, or a byte order mark
    r'|(?P<name>(?:"[^"]*")+)'  # "a quoted name"
    r"|(?<![\w$])[eE]'(?:[^'\\]|\\.|'')*'"  # E'a string with escapes'
    r"|(?:'[^']*')+"  # 'a string'
    r'|(?<![\w$])(?P<tag>\$(?:[^\W\d]\w*)?\$).*?(?P=tag)',  # $tag$a string$tag$
    re.DOTALL,
)
_COMMENT_MARKS = lazy_pattern(r'/\*|\*/')
_PUNCTUATION = lazy_pattern(r'[][(){},]')


@dataclass(frozen=True)
class Span:
    """The part `sql[start:end]` of a script. In `mask`, comments and BOMs are blank, and quotes hold underscores."""

    sql: str
    mask: str
    start: int
    end: int

    def __bool__(self) -> bool:
        return self.start < self.end

    @property
    def text(self) -> str:
        return self.sql[self.start : self.end]

    @property
    def name(self) -> str:
        """The text as an identifier."""
        return self.text[1:-1].replace('""', '"') if self.text.startswith('"') else self.text

    def error(self, message: str) -> SqlError:
        return at_place(message, self.sql, len(self.sql[: self.start].encode()))

    def between(self, start: int, end: int) -> Span:
        """Another part of the script, without the space and the comments at both ends."""
        masked = self.mask[start:end]
        first = end - len(masked.lstrip())
        return replace(self, start=first, end=first + len(masked.strip()))

    def take(self, pattern: str) -> tuple[Span, Span]:
        """The beginning that matches the pattern in any letter case, which may be empty, and the rest."""
        found = re.compile(pattern, re.IGNORECASE).match(self.mask, self.start, self.end)
        cut = found.end() if found else self.start
        return self.between(self.start, cut), self.between(cut, self.end)

    def take_group(self) -> tuple[Span | None, Span]:
        """What is inside the parentheses with which it begins, and the rest."""
        if not self.mask.startswith('(', self.start, self.end):
            return None, self
        for position, mark, depth in self._punctuation():
            if depth == 0 and mark == ')':
                return self.between(self.start + 1, position), self.between(position + 1, self.end)
        raise self.error('invalid SQL: this parenthesis is never closed')

    def items(self) -> list[Span]:
        """The parts between its outermost commas."""
        if not self:
            return []
        items = []
        start = self.start
        for position, mark, depth in self._punctuation():
            if depth == 0 and mark == ',':
                items.append(self.between(start, position))
                start = position + 1
        items.append(self.between(start, self.end))
        return items

    def query(self, syntax: Syntax) -> Tree:
        if not self:
            raise self.error('invalid SQL: a query is missing here')
        return syntax.parse_part(self.sql, self.start, self.end)

    def expression(self, syntax: Syntax) -> Tree:
        if not self:
            raise self.error('invalid SQL: an expression is missing here')
        for position, _, depth in self._punctuation():
            if depth < 0:
                raise self.between(position, self.end).error('invalid SQL: this bracket was never opened')
        node = syntax.parse_part(self.sql, self.start, self.end, 'SELECT (', ')')
        if len(self.items()) > 1 or len(node.get('select_list', ())) != 1:
            raise self.error('invalid SQL: this must be a single expression')
        expression: Tree = node['select_list'][0]
        return expression

    def _punctuation(self) -> Iterator[tuple[int, str, int]]:
        """Each bracket and comma, with the number of brackets that are open after it."""
        depth = 0
        for found in _PUNCTUATION.finditer(self.mask, self.start, self.end):
            if found[0] in '([{':
                depth += 1
            elif found[0] in ')]}':
                depth -= 1
            yield found.start(), found[0], depth


def statements_of(sql: str) -> list[Span]:
    whole = Span(sql, _masked(sql), 0, len(sql))
    statements = (whole.between(*found.span()) for found in re.finditer('[^;]+', whole.mask))
    return [statement for statement in statements if statement]


def comments_of(sql: str) -> list[str]:
    """Each with the marks that begin and end it."""
    return [sql[found.start() : end] for found, end in _opaque_parts(sql) if found['comment']]


def _opaque_parts(sql: str) -> Iterator[tuple[re.Match[str], int]]:
    """The beginning of each comment, string and quoted name, and the position after it."""
    end = 0
    while found := _OPAQUE.search(sql, end):
        end = _end_of_comment(sql, found.start()) if found[0] == '/*' else found.end()
        yield found, end


def _masked(sql: str) -> str:
    """A text of the same length, in which no pattern can match inside a comment, a string or a quoted name."""
    parts = []
    position = 0
    for found, end in _opaque_parts(sql):
        size = end - found.start()
        parts.append(sql[position : found.start()])
        if found['comment']:
            parts.append(' ' * size)
        else:
            quote = '"' if found['name'] else "'"
            parts.append(quote + '_' * (size - 2) + quote)
        position = end
    return ''.join(parts) + sql[position:]


def _end_of_comment(sql: str, start: int) -> int:
    """Comments may be nested."""
    depth = 0
    for found in _COMMENT_MARKS.finditer(sql, start):
        depth += 1 if found[0] == '/*' else -1
        if depth == 0:
            return found.end()
    raise at_place('invalid SQL: this comment is never closed', sql, len(sql[:start].encode()))
