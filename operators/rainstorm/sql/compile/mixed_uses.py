"""Finds how a query uses a column or member that has both scalars and objects, such as "ann" and {"id": 7}.

Two types hold both. JSON keeps the object, but leaves its quotes around the string, so that `name LIKE 'a%'` is false.
Text gets that right, but makes a string of the object. The query decides, so that the position of a row does not.
"""

from __future__ import annotations

import re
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
    ValueFlow,
    called_name,
    compares_rows,
    operands_of,
    passed_operands,
    sort_keys,
    united_columns,
)

_AS_TEXT = 'text'
_AS_JSON = 'JSON'
_AS_EITHER = 'either'
_UNITED = 'united'
# JSON's quotes make no difference to these functions.
_FOR_EITHER = frozenset(
    """typeof count approx_count_distinct mode list array_agg list_distinct
    to_json json_object json_array json_group_array""".split()
)
# These accept both text and lists, with different meanings.
_FOR_TEXT_OR_LISTS = (*LENGTH_FUNCTIONS, 'contains', 'array_extract', 'list_extract', 'array_slice', 'list_slice')
_FITS_JSON_SPELLING = re.compile(r'"|^[{\[]|^%.*%$')
_TEXT_TYPES = ('varchar', 'text', 'string', 'char', 'bpchar', 'nvarchar', 'blob')


class MixedUses:
    """`texts` are a query and those that read its results. Few jobs ask, so they are parsed only on demand."""

    def __init__(self, texts: Sequence[str]) -> None:
        self._texts = texts
        self._answers: dict[tuple[Path, tuple[str, ...]], Uses] = {}

    @cached_property
    def _queries(self) -> list[Tree]:
        with closing(Database()) as database:
            return [read_script(Syntax(database), text).node for text in self._texts]

    def of(self, column_type: DataType, path: Path) -> Uses:
        """How the queries use the values at a path, which begins with the name of a column of this type."""
        collections = collections_around(column_type, path[1:])
        question = path, tuple(collections)
        if question not in self._answers:
            with deep_recursion():
                is_reached = self._may_reach(path)
                self._answers[question] = _uses_of(self._queries, path[-1], collections) if is_reached else Uses()
        return self._answers[question]

    def _may_reach(self, path: Path) -> bool:
        """Members are matched by their last name. That cannot mean `user.id` in a query that never names `user`."""
        text = ' '.join(self._texts).lower()
        if 'recursive' in text or 'max_depth' in text:  # unnest() then skips the levels in between
            return True
        return all(owner.lower() in text for owner in path[:-1])


def _uses_of(queries: list[Tree], name: str, collections: Sequence[str]) -> Uses:
    """`collections` are the lists and maps of that name, whose items are the values."""
    values = ValueFlow(queries, [name.lower()], has_maps='map' in collections)
    with_members = ValueFlow(queries, [name.lower()], has_maps=True)
    uses = set(_uses_by_node(values, is_item=bool(collections)))
    member_uses = set(_uses_by_node(with_members, is_item=bool(collections))) - uses
    kinds = {use for _, use in uses}
    names_member = any(with_members.carries(node) and not values.carries(node) for node in values.nodes)
    counts_from_zero = any(_index_of(reader) == 0 for reader in with_members.readers())
    needs_list = any(map(_takes_text_or_list, values.readers())) and not collections
    return Uses(
        as_text=_AS_TEXT in kinds,
        as_json=_AS_JSON in kinds or names_member,
        as_list=needs_list and not counts_from_zero,
        members_as_text=any(use == _AS_TEXT for _, use in member_uses),
        is_united=_UNITED in kinds,
        expects_json=counts_from_zero or any(_allows_for_quotes(reader) for reader in _around(with_members)),
    )


def _uses_by_node(flow: ValueFlow, is_item: bool) -> Iterator[tuple[int, str]]:
    """The id of each node that uses the values, and its use."""
    for reader in flow.readers():
        opens_collection = reader.get('type') in EXTRACTIONS or called_name(reader) in LENGTH_FUNCTIONS
        if not (is_item and opens_collection):
            yield id(reader), _use_by(reader, flow)
    for node in flow.nodes:
        if any(map(flow.carries, sort_keys(node))):  # "Ann" would follow "Ann Lee", because of its closing quote
            yield id(node), _AS_TEXT
        for alternatives in _alternatives(node):
            others = [other for other in alternatives if not flow.carries(other)]
            carrier_count = len(alternatives) - len(others)
            if carrier_count:
                yield id(node), _use_beside(others)
            if carrier_count > 1:  # one may be another table's column of this name
                yield id(node), _AS_TEXT if compares_rows(node) else _UNITED


def _index_of(node: Tree) -> object:
    """The constant in `v[1]` or `v['name']`, or None."""
    return constant_of(node['children'][1]) if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT') else None


def _takes_text_or_list(reader: Tree) -> bool:
    is_by_position = reader.get('type') in EXTRACTIONS and not isinstance(_index_of(reader), str)
    return is_by_position or called_name(reader) in _FOR_TEXT_OR_LISTS


def _around(flow: ValueFlow) -> Iterator[Tree]:
    """The expressions that have the values as an operand, with or without a cast."""
    for node in flow.nodes:
        operands = operands_of(node) if 'class' in node else []
        if any(flow.carries(operand.get('child') or operand) for operand in operands):
            yield node


def _allows_for_quotes(expression: Tree) -> bool:
    """Whether it has a constant such as '"', '{%' or '%word%', which works on the spelling of JSON."""
    for constant in map(constant_of, operands_of(expression)):
        if isinstance(constant, str) and _FITS_JSON_SPELLING.search(constant):
            return True
    return False


def _use_by(reader: Tree, flow: ValueFlow) -> str:
    kind = reader.get('class')
    function = called_name(reader)
    if reader.get('type') in ('SELECT_NODE', 'SET_OPERATION_NODE') or function in _FOR_EITHER:
        return _AS_EITHER
    if function and not reader.get('schema') and not any(map(flow.carries, arguments(reader))):
        return _AS_EITHER  # the value only partitions or sorts its rows, and sorting is a use of its own
    if 'json' in function or function == '->>' or kind == 'LAMBDA':
        return _AS_JSON
    if isinstance(_index_of(reader), str) or _index_of(reader) == 0:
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


def _use_beside(others: Sequence[Tree]) -> str:
    """The use of a value that is compared with these expressions, or replaced by them."""
    for other in others:
        if not is_constant(other):
            return _AS_TEXT
        constant = constant_of(other)
        if isinstance(constant, str):
            return _AS_JSON if constant.startswith('"') else _AS_TEXT  # `name = '"ann"'` expects the quotes
    return _AS_EITHER
