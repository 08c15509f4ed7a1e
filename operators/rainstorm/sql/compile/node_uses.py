"""Says for each node of a query whether it would notice that a value `v` is JSON, with quotes, instead of text."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree, arguments, constant_of, is_constant
from .value_flow import (
    EXTRACTIONS,
    LENGTH_FUNCTIONS,
    ValueFlow,
    called_name,
    compares_rows,
    operands_of,
    passed_operands,
    sort_keys,
    united_columns,
)

AS_TEXT = 'as text'  # `v LIKE 'a%'`: the quotes change the result
SHOWN = 'shown'  # `SELECT v::VARCHAR`, `ORDER BY v`: they change only how the results are spelled or ordered
TOLERANT = 'tolerant'  # `v LIKE '%a%'`, UNION ALL: the node works on text, and may work on JSON too
AS_JSON = 'as JSON'  # `v->>'name'`
EITHER = 'either'  # `GROUP BY v`

_FUNCTIONS_FOR_EITHER = frozenset(
    """typeof count approx_count_distinct mode list array_agg list_distinct
    to_json json_object json_array json_group_array""".split()
)
# These group the value, or take it as a condition.
_NODES_FOR_EITHER = frozenset(
    'SELECT_NODE SET_OPERATION_NODE CONJUNCTION_AND CONJUNCTION_OR OPERATOR_NOT CASE_EXPR'.split()
)
# These accept both text and lists, with different meanings.
_FOR_TEXT_OR_LISTS = (*LENGTH_FUNCTIONS, 'contains', 'array_extract', 'list_extract', 'array_slice', 'list_slice')
# A constant with a quote, one that begins like an object or array, or a pattern such as '%word%'.
_FITS_JSON_SPELLING = lazy_pattern(r'"|^[{\[][%}\]]|^%[^\\\n\t]*%$')
_TEXT_TYPES = ('varchar', 'text', 'string', 'char', 'bpchar', 'nvarchar', 'blob')


def uses_by_node(flow: ValueFlow, is_item: bool) -> set[tuple[int, str]]:
    """The id and the use of each node that uses the values. With `is_item`, they are in a list or map of their name."""
    uses = set()
    cast_uses = _uses_of_text_casts(flow.nodes)
    for reader in flow.readers():
        opens_collection = reader.get('type') in EXTRACTIONS or called_name(reader) in LENGTH_FUNCTIONS
        if not (is_item and opens_collection):
            uses.add((id(reader), cast_uses.get(id(reader)) or _use_by(reader, flow)))

    for node in flow.nodes:
        if any(map(flow.carries, sort_keys(node))):  # "Ann" would follow "Ann Lee", because of its closing quote
            only_sorts = [modifier['type'] for modifier in node.get('modifiers', ())] == ['ORDER_MODIFIER']
            uses.add((id(node), SHOWN if only_sorts else AS_TEXT))
        for alternatives in _alternatives(node):
            others = [other for other in alternatives if not flow.carries(other)]
            carrier_count = len(alternatives) - len(others)
            if carrier_count:
                uses.add((id(node), _use_beside(others)))
            if carrier_count > 1:  # one may be another table's column of this name
                uses.add((id(node), SHOWN if compares_rows(node) else TOLERANT))
    return uses


def inspects_json(reader: Tree) -> bool:
    """Whether it is `json_type(v)`, `v->>'$'` or `v[0]`, whose author knows that the value is JSON of any shape."""
    unquotes = '$' in map(constant_of, arguments(reader)[1:])
    return called_name(reader) == 'json_type' or unquotes or _index_of(reader) == 0


def takes_text_or_list(reader: Tree) -> bool:
    is_by_position = reader.get('type') in EXTRACTIONS and not isinstance(_index_of(reader), str)
    return (is_by_position or called_name(reader) in _FOR_TEXT_OR_LISTS) and not _allows_for_quotes(reader)


def _use_by(reader: Tree, flow: ValueFlow) -> str:
    function = called_name(reader)
    if reader.get('type') in _NODES_FOR_EITHER or function in _FUNCTIONS_FOR_EITHER:
        return EITHER
    if function and not reader.get('schema') and not any(map(flow.carries, arguments(reader))):
        return EITHER  # the value only partitions or sorts its rows, and sorting is a use of its own
    index = _index_of(reader)
    if _gives_json(reader) or 'json' in function or function == '->>' or isinstance(index, str) or index == 0:
        return AS_JSON
    if target := _cast_target(reader):
        if target in ('struct', 'list', 'map'):
            return AS_JSON
        return AS_TEXT if target in _TEXT_TYPES else EITHER
    others = [operand for operand in operands_of(reader) if not flow.carries(operand)]
    if others and str(reader.get('type')).startswith('COMPARE_'):
        return _use_beside(others)
    return TOLERANT if _allows_for_quotes(reader) else AS_TEXT


def _use_beside(others: Sequence[Tree]) -> str:
    """The use of a value that is compared with these expressions, or replaced by them."""
    for other in others:
        if _gives_json(other) or _fits_json_spelling(other):
            return TOLERANT
        if not is_constant(other) or isinstance(constant_of(other), str):
            return AS_TEXT
    return EITHER  # numbers, booleans and NULL


def _uses_of_text_casts(nodes: Sequence[Tree]) -> dict[int, str]:
    """By id, the casts to text whose use follows from what surrounds them."""
    uses = {}
    for node in nodes:
        is_tolerant = 'class' in node and _allows_for_quotes(node)
        for operand in operands_of(node) if is_tolerant else node.get('select_list', ()):
            if _cast_target(operand) in _TEXT_TYPES:
                uses[id(operand)] = TOLERANT if is_tolerant else SHOWN
    return uses


def _alternatives(node: Tree) -> Iterator[Sequence[Tree]]:
    """The groups of expressions that a node casts to one type, as in `coalesce(name, 'none')`."""
    function = called_name(node)
    if node.get('class') == 'CASE' or node.get('type') == 'OPERATOR_COALESCE' or function in ('ifnull', 'list_value'):
        yield passed_operands(node)
    elif function == 'if':
        yield arguments(node)[1:]
    elif function in ('lag', 'lead'):
        yield arguments(node)[::2]  # the value and its default
    yield from united_columns(node)


def _allows_for_quotes(expression: Tree) -> bool:
    return any(map(_fits_json_spelling, operands_of(expression)))


def _fits_json_spelling(expression: Tree) -> bool:
    constant = constant_of(expression)
    return isinstance(constant, str) and _FITS_JSON_SPELLING.search(constant) is not None


def _gives_json(expression: Tree) -> bool:
    is_arrow = expression.get('syntax_type') == 'SINGLE_ARROW'
    is_call = called_name(expression) in ('json', 'to_json', 'json_object', 'json_array', 'json_extract')
    return is_arrow or is_call or _cast_target(expression) == 'json'


def _cast_target(node: Tree) -> str:
    """The name of the type in lower case, or '' if the node is no cast."""
    return str((node.get('type_expr') or {}).get('type_name', '')).lower()


def _index_of(node: Tree) -> object:
    """The constant in `v[1]` or `v['name']`, or None."""
    return constant_of(node['children'][1]) if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT') else None
