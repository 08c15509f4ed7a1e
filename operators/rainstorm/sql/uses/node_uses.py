"""Classifies the nodes that use a value `v`, by whether they would notice that it is JSON instead of text."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import Enum, auto

from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree, arguments, constant_of, is_constant
from .operands import (
    EXTRACTIONS,
    LENGTH_FUNCTIONS,
    alternatives,
    called_name,
    cast_types,
    compares_rows,
    operands_of,
    sort_keys,
)
from .query_index import takes_json
from .value_flow import ValueFlow


class Use(Enum):
    AS_TEXT = auto()  # `v LIKE 'a%'`: JSON's quotes change the result
    SHOWN = auto()  # `SELECT v::VARCHAR`, `ORDER BY v`: they change only how the results are spelled or ordered
    TOLERANT = auto()  # `v LIKE '%a%'`, UNION ALL: the node works on text, and may work on JSON too
    EITHER = auto()  # `GROUP BY v`
    AS_JSON = auto()  # `v->>'name'`, `v.name`
    VALIDATED = auto()  # `json_valid(v)`
    INSPECTED = auto()  # `json_type(v)`, `v->>'$'`, `v[0]`: the query was written for JSON of any shape
    # For these, both JSON and text would give a wrong result.
    AS_LIST = auto()  # `v[1]`, `len(v)`
    MEMBERS_AS_TEXT = auto()  # `v.name LIKE 'a%'`
    AS_TEXT_AND_JSON = auto()  # `v LIKE 'a%' OR v->>'name' = 'ann'`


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


def nodes_by_use(flow: ValueFlow, is_item: bool) -> dict[Use, set[int]]:
    """The ids of the nodes with each use. With `is_item`, the values are in a list or map of their name."""
    uses: dict[Use, set[int]] = {use: set() for use in Use}
    cast_uses = _uses_of_text_casts(flow.nodes)
    for reader in flow.readers():
        for use in _intentions(reader):
            uses[use].add(id(reader))
        opens_collection = reader.get('type') in EXTRACTIONS or called_name(reader) in LENGTH_FUNCTIONS
        if not (is_item and opens_collection):
            uses[cast_uses.get(id(reader)) or _use_by(reader, flow)].add(id(reader))

    for node in flow.nodes:
        if any(map(flow.carries, sort_keys(node))):  # "Ann" would follow "Ann Lee", because of its closing quote
            only_sorts = [modifier['type'] for modifier in node.get('modifiers', ())] == ['ORDER_MODIFIER']
            uses[Use.SHOWN if only_sorts else Use.AS_TEXT].add(id(node))
        for group in alternatives(node):
            others = [other for other in group if not flow.carries(other)]
            carrier_count = len(group) - len(others)
            if carrier_count:
                uses[_use_beside(others)].add(id(node))
            if carrier_count > 1:  # one may be another table's column of this name
                uses[Use.SHOWN if compares_rows(node) else Use.TOLERANT].add(id(node))
    return uses


def _intentions(reader: Tree) -> Iterator[Use]:
    """What a node shows about the values that its author has expected."""
    function = called_name(reader)
    index = _index_of(reader)
    if function == 'json_valid':
        yield Use.VALIDATED
    if function == 'json_type' or index == 0 or '$' in map(constant_of, arguments(reader)[1:]):
        yield Use.INSPECTED
    is_by_position = reader.get('type') in EXTRACTIONS and not isinstance(index, str)
    if (is_by_position or function in _FOR_TEXT_OR_LISTS) and not _allows_for_quotes(reader):
        yield Use.AS_LIST


def _use_by(reader: Tree, flow: ValueFlow) -> Use:
    function = called_name(reader)
    if reader.get('type') in _NODES_FOR_EITHER or function in _FUNCTIONS_FOR_EITHER:
        return Use.EITHER
    if function and not reader.get('schema') and not any(map(flow.carries, arguments(reader))):
        return Use.EITHER  # the value only partitions or sorts its rows, and sorting is a use of its own
    index = _index_of(reader)
    if takes_json(reader) or isinstance(index, str) or index == 0:
        return Use.AS_JSON
    if target := _cast_target(reader):
        if target in ('struct', 'list', 'map'):
            return Use.AS_JSON
        return Use.AS_TEXT if target in _TEXT_TYPES else Use.EITHER
    others = [operand for operand in operands_of(reader) if not flow.carries(operand)]
    if others and str(reader.get('type')).startswith('COMPARE_'):
        return _use_beside(others)
    return Use.TOLERANT if _allows_for_quotes(reader) else Use.AS_TEXT


def _use_beside(others: Sequence[Tree]) -> Use:
    """The use of a value that is compared with these expressions, or replaced by them."""
    for other in others:
        if _gives_json(other) or _fits_json_spelling(other):
            return Use.TOLERANT
        if not is_constant(other) or isinstance(constant_of(other), str):
            return Use.AS_TEXT
    return Use.EITHER  # numbers, booleans and NULL


def _uses_of_text_casts(nodes: Sequence[Tree]) -> dict[int, Use]:
    """By id, the casts to text whose use follows from what surrounds them."""
    uses = {}
    for node in nodes:
        is_tolerant = 'class' in node and _allows_for_quotes(node)
        for operand in operands_of(node) if is_tolerant else node.get('select_list', ()):
            if _cast_target(operand) in _TEXT_TYPES:
                uses[id(operand)] = Use.TOLERANT if is_tolerant else Use.SHOWN
    return uses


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
    return next(iter(cast_types(node)), '')


def _index_of(node: Tree) -> object:
    """The constant in `v[1]` or `v['name']`, or None."""
    return constant_of(node['children'][1]) if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT') else None
