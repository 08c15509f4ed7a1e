"""Compiles a query that was written when PostgreSQL's `money` was read as text."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeVar

from ..._dataclass import replace
from ..duckdb.errors import SqlError
from ..meaning import Meaning
from ..plan import Table

T = TypeVar('T')


def trying_money_as_text(attempt: Callable[[Mapping[str, Table]], T], tables: Mapping[str, Table]) -> T:
    """Calls `attempt`, and again with `money` as text if it fails. If both fail, raises the first error."""
    try:
        return attempt(tables)
    except SqlError as error:
        # Earlier releases read `money` as text, and a query may be written for that.
        as_text = {name: _without_money(table) for name, table in tables.items()}
        if as_text == dict(tables):
            raise
        try:
            return attempt(as_text)
        except SqlError:
            raise error from None


def _without_money(table: Table) -> Table:
    meanings = {name: meaning for name, meaning in table.meanings.items() if meaning.kind != 'money'}
    texts = {name: Meaning('other', 'money') for name in table.meanings if name not in meanings}
    return replace(table, meanings={**meanings, **texts})
