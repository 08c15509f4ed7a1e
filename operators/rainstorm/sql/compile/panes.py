"""Lets an aggregate over sliding windows group its rows before they are repeated for each window.

A query repeats its rows by joining them with constants, such as range(5) for five overlapping windows. All rows of a
time bucket, or *pane*, belong to the same windows. So it is enough to repeat the partial results of each pane. This
applies to input without deletes.

For `SELECT time_bucket(INTERVAL '1 min', ts) - to_minutes(i), count(*) FROM e, range(5) r(i) GROUP BY 1`, a thousand
rows from one minute become one row before the join, instead of five thousand after it:

    SELECT pane0 - to_minutes(i), sum(n)                                              -- Panes.groups
    FROM (SELECT pane0, count(*) AS n
          FROM (SELECT time_bucket(INTERVAL '1 min', ts) AS pane0 FROM e) GROUP BY 1) -- Panes.rows
    INNER JOIN (SELECT i FROM range(5) r(i)) ON true                                  -- Panes.joined
    GROUP BY 1

This file finds those three pieces in the aggregate's input. That is a `Term`: a query, with a list of the filters,
projections and joins (`steps`) that have been wrapped around it. The joined columns begin at `first_constant`.
"""

from __future__ import annotations

from ..._dataclass import dataclass
from ..duckdb.syntax import Syntax, Tree, arguments, column, columns_in, function_name, replaced, substituted, walk
from ..duckdb.text import commas
from .relation import Step, Term
from .sliding import is_unnest

# A placeholder that cannot occur in SQL.
_INPUT = '\0input\0'


@dataclass(frozen=True)
class Panes:
    # A query for the rows before they are repeated, with the pane in place of each group.
    rows: str
    # The JOIN clause that repeats them.
    joined: str
    # After that join, these expressions compute the groups from the columns `pane0, pane1, ...`.
    groups: list[str]


def panes_of(syntax: Syntax, term: Term, group_count: int) -> Panes | None:
    """Splits the input of an aggregate, whose first `group_count` columns are grouped by.

    Returns None unless the term repeats its rows, and the copies differ only in those columns.
    """
    steps = _from_last_join(term.steps)
    if not steps or steps[0].first_constant is None:
        return None
    join_clause = steps[0].joined
    first_constant = steps[0].first_constant
    unjoined = _without_steps(term.query, steps)
    if unjoined is None or not _repeats_rows(syntax, join_clause):
        return None
    outputs = _composed(syntax, steps)
    if outputs is None:
        return None
    operands = outputs[group_count:]
    if any(n >= first_constant for n in columns_in(operands)):
        return None  # the partial results of a pane would differ between its windows

    before_join = []
    after_join = []
    for number, group in enumerate(outputs[:group_count]):
        parts = _row_parts(group, first_constant)
        if parts is None or len(parts) > 1:
            return None  # each group has only one column for its pane
        pane = parts[0] if parts else None  # a group may consist of constants alone
        before_join.append('0' if pane is None else syntax.text(pane))
        after_join.append(syntax.text(_with_pane(group, pane, number)))
    selection = Step((*before_join, *map(syntax.text, operands)))
    return Panes(rows=selection.applied_to(unjoined), joined=join_clause, groups=after_join)


def _from_last_join(steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """The last join and the steps after it. Empty if one of those filters, because a filter needs the single rows."""
    for position, step in reversed(list(enumerate(steps))):
        if step.joined:
            return steps[position:]
        if step.condition:
            break
    return ()


def _repeats_rows(syntax: Syntax, join_clause: str) -> bool:
    """Whether a join makes at least two rows out of one. Otherwise panes would save nothing."""
    return syntax.evaluate(f'SELECT count(*) FROM (FROM (SELECT 1){join_clause} LIMIT 2)') == '2'


def _without_steps(query: str, steps: tuple[Step, ...]) -> str | None:
    """The query to which these steps were applied. None if anything else has been wrapped around them."""
    wrapped = _INPUT
    for step in steps:
        wrapped = step.applied_to(wrapped)
    before, after = wrapped.split(_INPUT)
    if query.startswith(before) and query.endswith(after):
        return query[len(before) : -len(after)]
    return None


def _composed(syntax: Syntax, steps: tuple[Step, ...]) -> list[Tree] | None:
    """The columns after the last step, as expressions of those after the first. None with an unnest or a lambda."""
    outputs = [column(n) for n in range(len(steps[0].expressions))]
    for step in steps[1:]:
        trees = syntax.parse(f'SELECT {commas(step.expressions)}')['select_list'] if step.expressions else []
        if any(is_unnest(node) or node.get('class') == 'LAMBDA' for node in walk(trees)):
            return None
        outputs = substituted(trees, outputs.__getitem__)
    return outputs


def _row_parts(expression: Tree, first_constant: int) -> list[Tree] | None:
    """The largest subexpressions that read the row and no joined constant: `bucket` in `bucket - to_minutes(i)`.

    Returns None if they are combined by more than arithmetic.
    """
    used = columns_in(expression)
    if all(n >= first_constant for n in used):
        return []
    if all(n < first_constant for n in used):
        return [expression]
    if expression['class'] == 'CAST':
        return _row_parts(expression['child'], first_constant)
    if function_name(expression) not in ('+', '-', '*', 'time_bucket'):  # others may skip an operand that would fail
        return None
    parts = []
    for operand in arguments(expression):
        operand_parts = _row_parts(operand, first_constant)
        if operand_parts is None:
            return None
        parts += operand_parts
    return parts


def _with_pane(group: Tree, part: Tree | None, number: int) -> Tree:
    """Replaces `part` by its column: `time_bucket(...) - to_minutes(i)` becomes `pane0 - to_minutes(i)`."""
    pane = {**column(0), 'column_names': [f'pane{number}']}
    found: Tree = replaced(group, lambda node: pane if node is part else None)
    return found
