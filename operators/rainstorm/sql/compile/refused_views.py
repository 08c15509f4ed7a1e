"""Names the followed view that a compiler's error is about. The user has not written its SQL, and cannot read it."""

from __future__ import annotations

from collections.abc import Callable

from ..duckdb.errors import LibraryError, SqlError
from ..script.statements import NAME, statements_of


def check_each_view(sql: str, compile_script: Callable[[str], object]) -> None:
    """Compiles each followed view of a script that has failed, and raises SqlError if any of them fails alone."""
    reasons = {}
    for statement in statements_of(sql):
        keywords, definition = statement.take(r'CREATE FOLLOWED VIEW\b')
        if not keywords:
            continue
        name, _ = definition.take(NAME)
        try:
            compile_script(f'{statement.text};\nFROM {name.text}')
        except LibraryError:
            raise
        except SqlError as error:
            reasons[name.name] = str(error).partition('\n')[0]
    if reasons:
        first = next(iter(reasons))
        refusal = SqlError(f'cannot follow the view {first}: {reasons[first]}', table=first)
        refusal.refused_views = reasons
        raise refusal
