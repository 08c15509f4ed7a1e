"""Lets an aggregate over sliding windows group its rows before they are repeated for each window.

A query repeats its rows by joining them with constants, such as range(5) for five overlapping windows. All rows of a
time bucket, or *pane*, belong to the same windows. So it is enough to repeat the partial results of each pane. This
applies to input without deletes.

    partial by window(new(R) join constants) = combine by window(partial by pane(new(R)) join constants)

`SELECT time_bucket(INTERVAL '1 min', ts) - to_minutes(i), count(*) FROM e, range(5) r(i) GROUP BY 1` generates:

    P += SELECT pane0 - to_minutes(i), sum(pane1), sum(w)
         FROM (SELECT time_bucket(..., ts) AS pane0, count(1) AS pane1, count(*) AS w FROM batch(e) GROUP BY 1)
         INNER JOIN (SELECT i FROM range(5) r(i)) ON true GROUP BY 1
"""

from __future__ import annotations

from dataclasses import dataclass

from ..duckdb.syntax import Syntax, Tree, arguments, column, columns_in, function_name, replaced, substituted, walk
from ..duckdb.text import commas
from .relation import Step, Term
from .sliding import is_unnest

_INPUT = '\0input\0'


@dataclass(frozen=True)
class Panes:
    # A query for the rows before they are repeated, with the pane in place of each group.
    rows: str
    # The JOIN clause that repeats them.
    joined: str
    # After that join, these expressions compute the groups from the columns `pane0, pane1, ...`.
    groups: list[str]


def panes_of(syntax: Syntax, term: Term, groups: int) -> Panes | None:
    """Splits the input of an aggregate, whose first `groups` columns are grouped by.

    Returns None unless the term repeats its rows, and the copies differ only in those columns.
    """
    # The join with constants must be the last step that joins or filters.
    start = max((n for n, step in enumerate(term.steps) if step.joined or step.condition), default=None)
    if start is None:
        return None
    steps = term.steps[start:]
    join = steps[0]
    first_constant = join.first_constant
    if first_constant is None:
        return None
    unjoined = _without_steps(term.query, steps)
    if unjoined is None:
        return None
    repeats_rows = syntax.evaluate(f'SELECT count(*) FROM (FROM (SELECT 1){join.joined} LIMIT 2)') == '2'
    if not repeats_rows:
        return None
    outputs = _composed(syntax, steps)
    if outputs is None:
        return None
    operands = outputs[groups:]
    if any(n >= first_constant for n in columns_in(operands)):
        return None  # the partial results of a pane would differ between its windows

    panes = []
    finished = []
    for number, group in enumerate(outputs[:groups]):
        parts = _row_parts(group, first_constant)
        if parts is None or len(parts) > 1:
            return None
        pane = parts[0] if parts else None  # a group may consist of constants alone
        panes.append('0' if pane is None else syntax.text(pane))
        finished.append(syntax.text(_with_pane(group, pane, number)))
    selection = Step((*panes, *map(syntax.text, operands)))
    return Panes(selection.applied_to(unjoined), join.joined, finished)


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
    if not used or used[0] >= first_constant:
        return []
    if used[-1] < first_constant:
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
    pane = {**column(0), 'column_names': [f'pane{number}']}
    found: Tree = replaced(group, lambda node: pane if node is part else None)
    return found
