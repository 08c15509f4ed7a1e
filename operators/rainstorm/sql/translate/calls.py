"""Rewrites calls of functions, aggregates and window functions, so that they treat values as PostgreSQL does.

Each argument is a `Value`: an expression and its *meaning*, such as "text that is an enum" (`../meaning.py`). Its
*kind* names that meaning, here 'enum', and its *depth* is the number of lists around it. Calls fall into three groups:

    selection    It returns an argument, as max() does. The result keeps the meaning, and an enum is ranked by position.
    comparison   It compares arguments, as LIKE does. For `citext`, that becomes ILIKE.
    other        It gets each `numeric` as a decimal. Where its result may differ from PostgreSQL's, a warning is noted.

`value.of(tree, depth)` gives the expression `tree` the meaning of `value`, inside `depth` more lists. In a template
such as `expression('c0 = c1', left, right)`, c0 and c1 stand for the trees that follow it.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree, walk
from ..meaning import Meaning
from ..uses.operands import is_inequality, ordered_arguments
from .comparisons import Comparisons
from .numbers import computed_meaning
from .trees import defined
from .values import SORTS, Value, origins_of

_EXTREMES = frozenset('min max least greatest'.split())
# These return their first argument, and compare the second.
_BY_ORDER = lazy_pattern(r'arg_?(min|max)\w*|(min|max)_by')
# These return their first argument. The number is the change in depth: list() adds a list, and unnest() removes one.
_PASSING = {
    **dict.fromkeys('first last any_value arbitrary first_value last_value nth_value'.split(), 0),
    **dict.fromkeys(('list', 'array_agg'), 1),
    **dict.fromkeys('unnest list_extract list_element array_extract'.split(), -1),
}
# These return one of the arguments at these positions.
_CHOOSING = {'ifnull': (0, 1), 'if': (1, 2), 'lag': (0, 2), 'lead': (0, 2)}
_COUNTING = frozenset('len array_length cardinality'.split())
_SEARCHING = frozenset('list_contains array_contains list_has array_has list_position array_position'.split())
# The order of the values decides only their ties, or the order of their entries.
_COUNTING_VALUES = ('mode', 'histogram')
_SORTING = lazy_pattern(r'median|mode|\w*quantile\w*|histogram|min|max|(list|array)_(\w*sort|min|max|grade_up)')
# These take a number as text.
_JOINING = frozenset('|| concat concat_ws string_agg'.split())
_NESTING = frozenset('row struct_pack array_value'.split())
# DuckDB's names for LIKE and NOT LIKE, and for the ILIKE of each.
_WITHOUT_CASE = {'~~': '~~*', '!~~': '!~~*', 'like_escape': 'ilike_escape', 'not_like_escape': 'not_ilike_escape'}
_PATTERNS = frozenset((*_WITHOUT_CASE, *_WITHOUT_CASE.values(), 'regexp_matches', 'regexp_full_match'))
# The functions of text that ignore case for `citext`.
_MATCHING = lazy_pattern(r'regexp_\w+|replace|split_part|strpos|translate')


class Calls:
    def __init__(self, comparisons: Comparisons) -> None:
        self._comparisons = comparisons
        self._numbers = comparisons.numbers
        self._trees = comparisons.trees
        self._findings = comparisons.findings

    def call(self, node: Tree, values: list[Value]) -> Value:
        """`values` are the translated arguments. The other parts of `node` have been translated too."""
        name = str(node['function_name']).lower()
        may_compare_intervals = name in ('least', 'greatest')  # Intervals have no meaning, but see `_extreme`.
        if not any(value.meaning for value in values) and not may_compare_intervals:
            return Value(_with_arguments(node, values))
        if node['distinct'] and name == 'count':
            values = [Value(self._comparisons.equality_key(value)) for value in values]
        elif node['distinct'] and name not in _EXTREMES:
            self._comparisons.require_exact(values[0])
        if name == 'count' or (name in _COUNTING and values[0].depth):
            return Value(_with_arguments(node, values))
        return self._selection(name, node, values) or self._comparison(name, node, values) or self._other(node, values)

    def _selection(self, name: str, node: Tree, values: list[Value]) -> Value | None:
        """A call that returns some of its arguments."""
        if not values:
            return Value(node)
        first = values[0]
        if name in _PASSING and first.depth + _PASSING[name] >= 0:
            rest = [self._numbers.number(value) for value in values[1:]]
            return first.of(_with_arguments(node, [first, *rest]), depth=_PASSING[name])
        if name in _CHOOSING:
            positions = [position for position in _CHOOSING[name] if position < len(values)]
            return self._choice(node, values, positions, depth=0)
        if name == 'list_value':
            return self._choice(node, values, range(len(values)), depth=1)
        if _BY_ORDER.fullmatch(name) and len(values) > 1:
            key = Value(self._comparisons.order_key(values[1]))
            depth = 1 if len(values) > 2 else 0  # arg_max(x, y, 3) is a list
            return first.of(_with_arguments(node, [first, key, *values[2:]]), depth)
        returns_list = name in ('min', 'max') and len(values) > 1
        if name in _EXTREMES and not returns_list:
            return self._extreme(node, values)
        return None

    def _choice(self, node: Tree, values: list[Value], positions: Sequence[int], depth: int) -> Value:
        """The arguments at `positions` can end up in the result, so they need a common meaning."""
        united = self._comparisons.united([values[position] for position in positions])
        by_position = dict(zip(positions, united))
        arguments = []
        for position, value in enumerate(values):
            arguments.append(by_position.get(position) or self._numbers.number(value))
        tree = _with_arguments(node, arguments)
        return united[0].of(tree, depth) if united else Value(tree)

    def _extreme(self, node: Tree, values: list[Value]) -> Value:
        """If x needs a key to sort by, `max(x)` becomes `max({'key': key, 'value': x}).value`."""
        values = self._comparisons.united(values)
        structs = [self._comparisons.extreme(value) for value in values]
        if len(values) > 1 and all(self._trees.type_of(value.tree) == 'INTERVAL' for value in values):
            # Unlike DuckDB's comparisons, least() and greatest() take '1 month -1 day' for more than '30 days'.
            structs = []
            for value in values:
                length = self._trees.expression('epoch_us(c0)', value.tree)
                structs.append(self._comparisons.keyed(length, value))
        arguments = [Value(struct or value.tree) for struct, value in zip(structs, values)]
        tree = _with_arguments(node, arguments)
        if any(structs):
            tree = self._trees.expression("struct_extract(c0, 'value')", tree)
        return values[0].of(tree)

    def _comparison(self, name: str, node: Tree, values: list[Value]) -> Value | None:
        """Translates nullif(), a search in a list, or a pattern match. None if the call needs no such rule."""
        first = values[0]
        if name == 'nullif' and len(values) == 2:
            keys = self._comparisons.compared(values, is_order=False)
            if all(key is value.tree for key, value in zip(keys, values)):
                return first.of(_with_arguments(node, values))
            return first.of(self._trees.expression('CASE WHEN c0 = c1 THEN NULL ELSE c2 END', *keys, first.tree))
        if name in _SEARCHING and len(values) == 2 and first.kind == 'enum':
            return Value(_with_arguments(node, values))
        if name not in _PATTERNS or first.meaning is None:
            return None
        if first.kind == 'citext' and name in _WITHOUT_CASE:
            self._findings.is_rewritten = True
            renamed = {'function_name': _WITHOUT_CASE[name], 'qualified_name': {'path': [_WITHOUT_CASE[name]]}}
            return Value(_with_arguments({**node, **renamed}, values))
        if first.kind == 'char' and first.meaning.size and not first.meaning.is_inexact:  # a pattern sees the padding
            padding = f"c0 || repeat(' ', {first.meaning.size} - length(c0))"
            padded = Value(self._comparisons.rewritten(padding, first.tree))
            return Value(_with_arguments(node, [padded, *values[1:]]))
        if first.kind == 'char':
            self._findings.differs(first, 'matches')
        return None

    def _other(self, node: Tree, values: list[Value]) -> Value:
        name = str(node['function_name']).lower()
        operands = []
        for value in values:
            stays_text = name in _JOINING and not value.depth
            operands.append(value if stays_text else self._numbers.number(value))
        if name not in _NESTING:  # which only pass their arguments on
            self._note_differences(name, operands)
        product = None
        if name == '*' and len(operands) == 2:
            product = self._numbers.product(*operands)
        elif name in ('%', 'mod'):
            operands = self._numbers.aligned(operands)
        tree = product or _with_arguments(node, operands)
        return self.result(tree, operands, is_nested=name in _NESTING)

    def _note_differences(self, name: str, operands: Sequence[Value]) -> None:
        """A function without a rule sees only the text of its operands."""
        lambdas = [operand.tree for operand in operands if operand.tree['class'] == 'LAMBDA']
        has_ordering_lambda = any(is_inequality(node) or ordered_arguments(node) for node in walk(lambdas))
        for operand in operands:
            if operand.meaning is None or operand.meaning.is_number:
                continue
            # The parameter of a lambda has no meaning, so it would compare an enum's labels as text.
            if _SORTING.fullmatch(name) or (has_ordering_lambda and operand.kind == 'enum'):
                self.sorts_itself(operand, name)
            if operand.kind == 'other' or _may_miss_matches(name, operand.meaning):
                self._findings.differs(operand, 'computes with')

    def sorts_itself(self, value: Value, function: str) -> None:
        """Notes a difference for an operation that sorts the values themselves, and cannot be given a sort key."""
        if value.meaning is not None and (value.meaning.collation or value.kind != 'char'):
            self._findings.differs(value, 'counts' if function in _COUNTING_VALUES else SORTS)

    def result(self, tree: Tree, operands: Sequence[Value], is_nested: bool = False) -> Value:
        """Gives an expression the meaning that it inherits from its operands, such as the collation of text.

        `is_nested` means that it only packs them into a row or a struct.
        """
        operands = [operand for operand in operands if operand.meaning is not None]
        if not operands:
            return Value(tree)
        result_type = self._trees.type_of(tree)
        if result_type:
            # Register the type and mark the tree with it, so that `type_of` need not ask DuckDB again.
            tree = defined(tree, self._trees.define(result_type))
        if 'VARCHAR' in result_type and not is_nested:
            for operand in operands:
                assert operand.meaning is not None
                if operand.kind == 'numeric' or operand.meaning.arithmetic:
                    self._findings.differs(operand, 'formats')  # it does not keep the decimal places of each value

        number = computed_meaning(operands)
        may_be_decimal = not result_type or result_type.startswith('DECIMAL')
        if number and may_be_decimal:
            return Value(tree, replace(number, depth=result_type.count('[]')), origins_of(operands))
        for operand in operands:
            assert operand.meaning is not None
            if inherited := _inherited_meaning(operand.meaning, result_type, is_nested):
                return Value(tree, inherited, operand.origins)
        return Value(tree)


def _inherited_meaning(operand: Meaning, result_type: str, is_nested: bool) -> Meaning | None:
    """What a result keeps of the meaning of an operand. `result_type` is '' if it is unknown.

    doc -> 'a'         JSON from JSON keeps the whole meaning.
    upper(name)        Text from text keeps its collation, and so still sorts differently than in DuckDB.
    row(mood)          A row or a list may contain the operand, here an enum, and so sorts differently too.
    doc ->> 'a'        Text from JSON or an enum gets the collation that PostgreSQL gives to such text.
    length(name)       Any other result keeps nothing.
    """
    depth = result_type.count('[]')
    if operand.kind == 'json' and result_type.startswith('JSON'):
        return replace(operand, depth=depth)
    has_text = 'VARCHAR' in result_type
    may_have_text = has_text or not result_type or is_nested
    sorts_differently = operand.collation or operand.kind == 'text'
    may_contain_operand = is_nested or (depth and operand.depth)
    affects_order = not operand.is_number and (sorts_differently or may_contain_operand)
    if may_have_text and affects_order:
        is_inexact = operand.is_inexact or (is_nested and operand.kind == 'citext')
        return replace(operand, kind='other' if operand.kind == 'other' else 'text', depth=depth, is_inexact=is_inexact)
    if has_text and operand.text_collation:
        return Meaning('text', 'text', depth, collation=operand.text_collation)
    return None


def _may_miss_matches(function: str, operand: Meaning) -> bool:
    """Whether PostgreSQL may match text that DuckDB does not, as `strpos(x, 'a')` finds 'A' in a `citext`."""
    ignores_spelling = operand.kind == 'citext' or operand.is_inexact
    if operand.kind == 'json' or not ignores_spelling:
        return False
    if operand.depth:  # any function of a list may compare its elements
        return True
    return function in _PATTERNS or _MATCHING.fullmatch(function) is not None


def _with_arguments(node: Tree, values: Sequence[Value]) -> Tree:
    arguments = []
    for argument, value in zip(node.get('arguments') or (), values):
        alias = argument['expression'].get('alias', '')  # the name of a named argument
        arguments.append({**argument, 'expression': {**value.tree, 'alias': alias}})
    return {**node, 'arguments': arguments}
