"""Finds a place for a refusal that was raised without one.

The rules read DuckDB's optimized plan, whose nodes have no place in the user's text. So each view and output is tried
by itself, and the first that is refused in the same words is at fault. That takes time, and many refusals are only
caught, so it waits until one is shown.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from ..duckdb.errors import Place, SqlError
from ..script.script import CREATE_VIEW
from ..script.statements import NAME, Span, statements_of


@contextmanager
def repeatable(attempt: Callable[[str], object]) -> Iterator[None]:
    """`attempt` does the work of this block for another script."""
    try:
        yield
    except SqlError as error:
        error.attempt = attempt
        raise


def find_place(error: SqlError, sql: str) -> Place:
    """The statement at fault, or the only match of `error.near` in it."""
    statements = []
    with suppress(SqlError):  # a query may be refused for its size before its comments are checked
        statements = statements_of(sql)
    if not statements:
        return Place(sql, 0)
    statement = _statement_at_fault(error, statements)
    matches = re.finditer(error.near, statement.text, re.IGNORECASE) if error.near else ()
    starts = [statement.start + match.start() for match in matches]
    in_code = [start for start in starts if statement.mask[start] not in ' _']
    return Place(sql, in_code[0] if len(in_code) == 1 else statement.start)


def _statement_at_fault(error: SqlError, statements: list[Span]) -> Span:
    """The last one, unless an earlier one is refused without it."""
    if error.attempt is None:
        return statements[-1]
    definitions = ''
    for statement in statements[:-1]:
        keywords, definition = statement.take(CREATE_VIEW)
        is_output = bool(statement.take(r'COPY\b')[0])
        if not is_output:
            definitions += f'{statement.text};\n'
        if not (is_output or keywords):
            continue
        output = statement.text if is_output else f'FROM {definition.take(NAME)[0].text}'
        try:
            error.attempt(definitions + output)
        except SqlError as other:
            if other.problem == error.problem:
                return statement
    return statements[-1]
