"""Names the computed columns of a relation, for describing its operators and stores."""

from __future__ import annotations

from ..duckdb.syntax import Syntax, Tree, arguments, column_index, columns_in, function_name
from ..duckdb.text import commas
from .notes import Label
from .relation import Relation

LABEL_LENGTH_MAX = 200
# DuckDB's planner adds these calls, so the user would not recognize them.
_HIDDEN_FUNCTIONS = ('normalized_interval', 'invoke')


def label_of(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    """A short name for an expression, such as `time_bucket(ts)` or `id % 10`. DuckDB's conversions are left out."""
    label = _label(syntax, relation, expression)
    if len(label) > LABEL_LENGTH_MAX:
        label = f'{label[:LABEL_LENGTH_MAX]}...'
    is_computed = expression['class'] != 'CAST' and column_index(expression) is None
    return Label(label) if is_computed else label


def _label(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    name = function_name(expression)
    given = arguments(expression)
    if expression['class'] == 'CAST':
        return label_of(syntax, relation, expression['child'])
    if (index := column_index(expression)) is not None:
        return relation.labels[index] if index < relation.width else ''
    if name.isidentifier():
        operands = commas(label_of(syntax, relation, operand) for operand in given if columns_in(operand))
        return operands if name in _HIDDEN_FUNCTIONS else f'{name}({operands})'
    if name and len(given) == 2:  # a binary operator
        return f' {name} '.join(_operand(syntax, relation, operand) for operand in given)
    used = [relation.labels[n] for n in columns_in(expression) if n < relation.width]
    return f'expression({commas(used)})'


def _operand(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    if expression['class'] == 'CAST':
        return _operand(syntax, relation, expression['child'])
    if not columns_in(expression):
        return syntax.text(expression) if expression['class'] == 'CONSTANT' else '...'
    label = label_of(syntax, relation, expression)
    name = function_name(expression)
    is_operator = name and not name.isidentifier()
    return f'({label})' if is_operator else label
