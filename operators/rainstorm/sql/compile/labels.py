"""Names the computed columns of a relation, for describing its operators and stores."""

from __future__ import annotations

from ..duckdb.syntax import Syntax, Tree, arguments, column_index, columns_in, function_name
from ..duckdb.text import commas
from .notes import Label
from .relation import Relation

LABEL_LENGTH_MAX = 200


def label_of(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    """A short name for an expression, such as `time_bucket(ts)` or `id % 10`. DuckDB's conversions are left out."""
    label = _label(syntax, relation, expression)
    label = label if len(label) <= LABEL_LENGTH_MAX else f'{label[:LABEL_LENGTH_MAX]}...'
    return label if expression['class'] == 'CAST' or column_index(expression) is not None else Label(label)


def _label(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    name, given = function_name(expression), arguments(expression)
    if expression['class'] == 'CAST':
        return label_of(syntax, relation, expression['child'])
    if (index := column_index(expression)) is not None:
        return relation.labels[index] if index < relation.width else ''
    if name.isidentifier():
        operands = commas(label_of(syntax, relation, operand) for operand in given if columns_in(operand))
        return operands if name in ('normalized_interval', 'invoke') else f'{name}({operands})'
    if name and len(given) == 2:
        return f' {name} '.join(_operand(syntax, relation, operand) for operand in given)
    return f'expression({commas(relation.labels[n] for n in columns_in(expression) if n < relation.width)})'


def _operand(syntax: Syntax, relation: Relation, expression: Tree) -> str:
    if expression['class'] == 'CAST':
        return _operand(syntax, relation, expression['child'])
    if not columns_in(expression):
        return syntax.text(expression) if expression['class'] == 'CONSTANT' else '...'
    label, name = label_of(syntax, relation, expression), function_name(expression)
    return f'({label})' if name and not name.isidentifier() else label
