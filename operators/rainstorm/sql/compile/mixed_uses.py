"""Finds how a query uses a column or member that has both scalars and objects, such as "ann" and {"id": 7}.

Two types hold both. JSON keeps the object, but leaves its quotes around the string, so that `name LIKE 'a%'` is false.
Text gets that right, but makes a string of the object. The query decides, so that the position of a row does not.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import cached_property

from ..duckdb.database import Database
from ..duckdb.syntax import Syntax, Tree, arguments, constant_of, is_constant
from ..duckdb.types import DataType
from ..read.conversion import Path
from ..read.members import Uses, collections_around
from ..script.script import read_script
from .limits import deep_recursion
from .value_flow import (
    EXTRACTIONS,
    LENGTH_FUNCTIONS,
    SORTING_FUNCTIONS,
    ValueFlow,
    called_name,
    operands_of,
    passed_operands,
    united_columns,
)

_AS_TEXT = Uses(as_text=True, as_json=False)
_AS_JSON = Uses(as_text=False, as_json=True)
_AS_EITHER = Uses(as_text=False, as_json=False)
# JSON's quotes make no difference to these functions.
_FOR_EITHER = SORTING_FUNCTIONS | frozenset(
    """typeof count approx_count_distinct list array_agg arg_min arg_max
    to_json json_object json_array json_group_array""".split()
)
_TEXT_TYPES = ('varchar', 'text', 'string', 'char', 'bpchar', 'nvarchar', 'blob')


class MixedUses:
    """`texts` are a query and those that read its results. Few jobs ask, so they are parsed only on demand."""

    def __init__(self, texts: Sequence[str]) -> None:
        self._texts = texts
        self._answers: dict[tuple[str, ...], Uses] = {}

    @cached_property
    def _queries(self) -> list[Tree]:
        with closing(Database()) as database:
            return [read_script(Syntax(database), text).node for text in self._texts]

    def of(self, column_type: DataType, path: Path) -> Uses:
        """How the queries use the values at a path, which begins with the name of a column of this type."""
        name = path[-1].lower()
        collections = collections_around(column_type, path[1:])
        question = (name, *collections)
        if question not in self._answers:
            with deep_recursion():
                flow = ValueFlow(self._queries, [name], has_maps='map' in collections)
                self._answers[question] = _all_uses(flow, is_item=bool(collections))
        return self._answers[question]


def _all_uses(flow: ValueFlow, is_item: bool) -> Uses:
    uses = set()
    for reader in flow.readers():
        opens_collection = reader.get('type') in EXTRACTIONS or called_name(reader) in LENGTH_FUNCTIONS
        if not (is_item and opens_collection):
            uses.add(_use_by(reader, flow))
    for node in flow.nodes:
        for alternatives in _alternatives(node):
            others = [other for other in alternatives if not flow.carries(other)]
            carrier_count = len(alternatives) - len(others)
            if carrier_count:
                uses.add(_use_beside(others))
            if carrier_count > 1:  # one may be another table's column of this name, which needs the present type
                uses.update((_AS_TEXT, _AS_JSON))
    return Uses(as_text=_AS_TEXT in uses, as_json=_AS_JSON in uses)


def _use_by(reader: Tree, flow: ValueFlow) -> Uses:
    kind = reader.get('class')
    function = called_name(reader)
    if reader.get('type') in ('SELECT_NODE', 'SET_OPERATION_NODE') or function in _FOR_EITHER:
        return _AS_EITHER
    if function and not reader.get('schema') and not any(map(flow.carries, arguments(reader))):
        return _AS_EITHER  # the value only sorts or partitions the function's rows
    if 'json' in function or function == '->>' or kind == 'LAMBDA':
        return _AS_JSON
    if reader.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT'):
        return _AS_JSON
    if kind == 'CAST':
        target = str((reader.get('type_expr') or {}).get('type_name', '')).lower()
        if target in ('json', 'struct', 'list', 'map'):
            return _AS_JSON
        return _AS_TEXT if target in _TEXT_TYPES else _AS_EITHER
    is_comparison = str(reader.get('type')).startswith('COMPARE_') or function in ('~~', '!~~')  # LIKE and NOT LIKE
    others = [operand for operand in operands_of(reader) if not flow.carries(operand)]
    return _use_beside(others) if is_comparison and others else _AS_TEXT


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


def _use_beside(others: Sequence[Tree]) -> Uses:
    """The use of a value that is compared with these expressions, or replaced by them."""
    for other in others:
        if not is_constant(other):
            return _AS_TEXT
        constant = constant_of(other)
        if isinstance(constant, str):
            return _AS_JSON if constant.startswith('"') else _AS_TEXT  # `name = '"ann"'` expects the quotes
    return _AS_EITHER
