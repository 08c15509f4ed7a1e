"""Finds the parts of expressions that depend on one input row alone, so that the row is to blame if they fail.

After a join or a window function, some columns are *foreign*: their values come from other rows. If `rate` is foreign,

    price::DOUBLE * rate + len(note)                 has the own parts   price::DOUBLE, len(note)
    CASE WHEN rate > 0 THEN price::DOUBLE END        has none, because the cast may never run
"""

from __future__ import annotations

from ..duckdb.syntax import Syntax, Tree, arguments, column_index, columns_in, walk
from ..duckdb.text import commas, hashed
from .relation import Step, mentioned_columns
from .sliding import is_unnest

_EAGER_OPERATORS = ('OPERATOR_COALESCE', 'OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL', 'OPERATOR_NOT', 'COMPARE_IN')


def own_step(syntax: Syntax, step: Step, foreign: frozenset[int]) -> tuple[Step, frozenset[int]] | None:
    """A step that evaluates only the own parts, and its foreign results. Each of those is a hash of its own parts.

    Returns None if foreign values decide whether a row passes the step.
    """
    if not foreign:
        return step, foreign
    deciding = (step.condition or '') + (step.joined if step.first_constant is None else '')
    has_parameter = '\0' in commas(step.expressions, deciding)
    if has_parameter or foreign & mentioned_columns(deciding):
        return None
    expressions = list(step.expressions)
    results = frozenset(n for n, text in enumerate(expressions) if foreign & mentioned_columns(text))
    for position in results.difference(step.copies()):
        expression = syntax.expression(expressions[position])
        if any(map(is_unnest, walk(expression))):
            return None
        expressions[position] = hashed([syntax.text(part) for part in own_parts(expression, foreign)])
    return Step(tuple(expressions), step.condition, step.joined), results


def own_parts(expression: Tree, foreign: frozenset[int]) -> list[Tree]:
    """The largest own parts that are always evaluated. A foreign column counts, because it stands for earlier ones."""
    read = columns_in(expression)
    if not read or expression['class'] == 'LAMBDA':
        return []
    if foreign.isdisjoint(read) or column_index(expression) is not None:
        return [expression]
    parts = []
    for operand in _eager_operands(expression):
        parts += own_parts(operand, foreign)
    return parts


def _eager_operands(node: Tree) -> list[Tree]:
    if node['class'] == 'FUNCTION':
        return arguments(node)
    if node['class'] == 'CAST':
        return [node['child']]
    if node['class'] == 'COMPARISON':
        return [node['left'], node['right']]
    if node['class'] == 'CASE':
        return [node['case_checks'][0]['when_expr']]
    return [node['children'][0]] if node['type'] in _EAGER_OPERATORS else []
