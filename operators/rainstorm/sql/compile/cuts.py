"""Replaces subqueries of a plan by stores, so that their rows can go to other tasks.

A bounded query stores only its input, and `SELECT v, count(*) FROM s JOIN z USING (k) GROUP BY v` is one statement:

    result += SELECT v, sum(n) FROM (SELECT v, count(*) AS n FROM all(S) JOIN all(Z) GROUP BY v) GROUP BY v

If the join and the aggregate run in different parts, it is cut in two:

    P      += SELECT v, count(*) AS n FROM all(S) JOIN all(Z) GROUP BY v
    result += SELECT v, sum(n) FROM all(P) GROUP BY v
"""

from __future__ import annotations

from collections.abc import Sequence

from ..plan import Statement, StoreLayout
from ..plan_exchanges import Cut, stores_read


def with_cuts(query: str, cuts: Sequence[Cut]) -> str:
    """The query with stores in place of the subqueries."""
    for cut in cuts:
        query = query.replace(cut.text, f'SELECT * EXCLUDE (step) FROM {cut.store}')
    return query


def cut_statements(statements: Sequence[Statement], cuts: Sequence[Cut]) -> list[tuple[int, Statement]]:
    """The new statements in their order, each with the position of the one that it is a part of."""
    unwritten = {cut.store: cut for cut in cuts}
    found: list[tuple[int, Statement]] = []

    def add(position: int, statement: Statement) -> None:
        for store in stores_read(statement.query):
            for rows, causes in unwritten.pop(store).terms if store in unwritten else ():
                add(position, Statement(store, rows, causes))
        found.append((position, statement))

    for position, statement in enumerate(statements):
        add(position, Statement(statement.store, with_cuts(statement.query, cuts), statement.causes))
    return found


def cut_layout(cut: Cut) -> StoreLayout:
    """Its rows are read in the flush that they arrive for, and never again."""
    return StoreLayout(cut.store, cut.types, cut.merge, dead='true', is_sorted=False)
