"""The rule by which a column follows the type of its values. A sink declares what it can do, and the rule decides."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from datetime import date
from decimal import Decimal
from functools import cache, partial
from typing import Any, Literal, NamedTuple

from ..formats.data_types import format_type, parse_type
from .conversions import INTEGER_RANGES, MISFITS, Convert, DataType, converter
from .type_ladder import FLOATS, JSON, NESTED, STRING, Storable, digits_of, holds, ladder, stored_form

Stored = Callable[[], Iterable[Any]]

# A column of these types takes such values as they are.
_CLASSES = {'boolean': bool, 'double': float, 'string': str, 'binary': bytes, 'date': date}


class Decision(NamedTuple):
    """What a column needs for some values, as `ColumnTypes.decide` returns it.

    Args:
        action: `add` the column; `keep` it; keep it and `convert` the values; `widen` it in place; `rewrite` its stored
            values with `ColumnTypes.convert`; or `reject` some rows.
        type: The type of the column afterwards.
        values: The values in that type. JSON is text.
        rejected: The indexes of the values that it cannot hold.

    Example:
        >>> from rainstorm.connectors import ColumnTypes
        >>> ColumnTypes(['int64', 'string']).decide('int64', 'double', [2.0, 2.5], is_own=False)
        Decision(action='reject', type='int64', values=[2, None], rejected=[1])
    """

    action: Literal['add', 'keep', 'convert', 'widen', 'rewrite', 'reject']
    type: str
    values: Sequence[Any]
    rejected: Sequence[int] = ()


class _Column(NamedTuple):
    """A column, or a member or the items of one. `type` is None if it is new."""

    type: DataType | None
    stored: Stored | None
    is_own: bool
    is_key: bool


class ColumnTypes:
    """Declares the types that a system stores. Set it as a sink's `column_types`, and call `decide` for each column.

    Args:
        kinds: The kinds of type that it has, such as `int64`, `decimal` and `list`. It must have `string`. Any other
            kind gets a substitute: a wider number, microseconds for a duration, UTC for an instant, JSON or text.
        decimal_digits: The most digits of a decimal, or None for any number.
        decimal_scale: The most digits after the point, if that is less.
        widens: Whether a column of the first type can become the second without a rewrite.
        accepts: For each kind that has narrower limits in the system, whether it takes a value.

    Example:
        >>> from rainstorm.connectors import ColumnTypes
        >>> types = ColumnTypes(['int32', 'int64', 'double', 'string'], widens=lambda old, new: new == 'int64')
        >>> [types.decide('int32', *given)[:2] for given in [('int64', [7]), ('int64', [2**40]), ('double', [0.5])]]
        [('convert', 'int32'), ('widen', 'int64'), ('rewrite', 'double')]
    """

    def __init__(
        self,
        kinds: Collection[str],
        decimal_digits: int | None = 38,
        decimal_scale: int | None = None,
        widens: Callable[[str, str], bool] | None = None,
        accepts: Mapping[str, Callable[[Any], bool]] | None = None,
    ) -> None:
        self._system = Storable(frozenset(kinds), decimal_digits, decimal_scale)
        self._widens = widens
        self._accepts = accepts or {}

    def decide(
        self,
        column: str | None,
        given: str,
        values: Sequence[Any],
        *,
        is_own: bool = True,
        is_key: bool = False,
        stored: Stored | None = None,
    ) -> Decision:
        """Find the first type that holds both `values` and what the column has stored. The last resort is text.

        Args:
            column: The column's type, or None for a new one. Pass None too if the batch `replaces_columns`.
            given: The type of the values, from `Batch.columns`.
            values: The column's value in each row.
            is_own: Whether the sink has created the column. Any other is never rewritten.
            is_key: Whether it is part of the key. Fractions then do not become text, in which 2 and 2.0 differ.
            stored: Reads the column's values, or only the least and the greatest if they are numbers. Without it,
                `int64` never becomes `double`, which would round the largest integers, and text that has had no value
                never takes the type of its first ones.

        Returns:
            A `Decision`.
        """
        old = None if column is None else parse_type(column)
        given_type = parse_type(given)
        before = _Column(old, stored, is_own, is_key)
        if is_own and stored is not None:
            before = before._replace(type=self._with_first_types(before, given_type, values))
        converted = self._kept(before, given_type, values) if before.type == old else None
        if column is not None and converted is not None:
            return Decision('keep' if old == stored_form(given_type, self._system) else 'convert', column, converted)
        new = self._type_for(before, given_type, values)
        if (converted := self._converted(values, new)) is None:
            return self._rejection(values, old or new)
        action = 'add' if old is None else 'widen' if self._is_in_place(old, new) else 'rewrite'
        return Decision(action, format_type(new), converted)  # type: ignore[arg-type]

    def convert(self, values: Iterable[Any], column: str) -> list[Any]:
        """Return the stored `values` of a column in the type `column`, to which `decide` rewrites it."""
        convert = converter(parse_type(column), self._system.kinds, assumes_utc=True)
        return [None if value is None else convert(value) for value in values]

    def _with_first_types(self, column: _Column, given: DataType, values: Sequence[Any]) -> DataType | None:
        """The column's type, in which text that has had no value gives way to the type of its first ones.

        A query gives a column that is empty in its input so far as text.
        """
        old, stored = column.type, column.stored
        assert stored is not None
        if old == STRING:
            wanted = stored_form(given, self._system)
            is_first = wanted not in (STRING, JSON) and _has_value(values) and not _has_value(stored())
            return wanted if is_first else old
        if old is None or old == given or old[0] not in NESTED or old[0] != given[0]:
            return old
        kind = old[0]

        def member(old_member: DataType, given_member: DataType, pick: Convert) -> DataType | None:
            inner = column._replace(type=old_member, stored=lambda: _members(kind, stored(), pick))
            return self._with_first_types(inner, given_member, list(_members(kind, values, pick)))

        if kind != 'struct':
            return *old[:-1], member(old[-1], given[-1], iter if kind == 'list' else dict.values)
        members = dict(old[1])
        for name in members.keys() & given[1].keys():
            members[name] = member(members[name], given[1][name], partial(_named, name))
        return kind, members

    def _kept(self, column: _Column, given: DataType, values: Sequence[Any]) -> Sequence[Any] | None:
        """The values in the column's present type; None if it must change. A float only prints like 0.1."""
        is_rounded = column.is_own and column.type == ('float',) and given[0] not in ('float', 'null')
        return None if column.type is None or is_rounded else self._converted(values, column.type)

    def _type_for(self, column: _Column, given: DataType, values: Sequence[Any]) -> DataType:
        """The first type that fits. If none does, the column keeps its type."""
        old, present = column.type, [value for value in values if value is not None]
        if old is not None and self._kept(column, given, present) is not None:
            return old
        if old is not None and given == JSON and not any(isinstance(value, (dict, list)) for value in present):
            given = STRING  # the result must not depend on whether numbers and strings come in one batch
        wanted = stored_form(given, self._system)
        fitting = self._candidates(column, given, wanted, present)
        return next((new for new in fitting if self._converted(present, new) is not None), old or wanted)

    def _candidates(self, column: _Column, given: DataType, wanted: DataType, values: list[Any]) -> Iterator[DataType]:
        old = column.type
        if wanted[0] in NESTED and (old is None or old[0] == wanted[0]):
            yield self._with_members(column, given, values)
        used = cache(partial(_used_type, column))
        for new in ladder(old, wanted, self._system):
            if old is None:
                yield new
            elif not column.is_own:
                if new == wanted and self._is_in_place(old, new):
                    yield new
            elif column.is_key and new in (STRING, JSON) and _has_fractions(old):
                continue
            elif holds(new, old) or holds(new, used()):
                yield new

    def _with_members(self, column: _Column, given: DataType, values: list[Any]) -> DataType:
        """A list, map or struct keeps its shape, and its members follow the rule."""
        kind, old, stored = given[0], column.type, column.stored

        def member(old_member: DataType | None, given_member: DataType, pick: Convert) -> DataType:
            read = None if stored is None else lambda: _members(kind, stored(), pick)
            inner = column._replace(type=old_member, stored=read)
            return self._type_for(inner, given_member, list(_members(kind, values, pick)))

        if kind == 'list':
            return kind, member(old and old[1], given[1], iter)
        if kind == 'map':
            return kind, member(old and old[1], given[1], dict.keys), member(old and old[2], given[2], dict.values)
        members = dict(old[1]) if old else {}
        for name, given_member in given[1].items():
            members[name] = member(members.get(name), given_member, partial(_named, name))
        return kind, members

    def _is_in_place(self, old: DataType, new: DataType) -> bool:
        """A struct can always gain members."""
        if old[0] == new[0] == 'struct':
            return all(self._is_in_place(member, new[1][name]) for name, member in old[1].items())
        if old[0] == new[0] and old[0] in NESTED:
            return old[1:-1] == new[1:-1] and self._is_in_place(old[-1], new[-1])
        return old == new or (self._widens is not None and self._widens(format_type(old), format_type(new)))

    def _converted(self, values: Sequence[Any], data_type: DataType) -> Sequence[Any] | None:
        """None if a value does not fit."""
        kind = data_type[0]
        accepts = self._accepts.get(kind)
        if accepts is not None and not all(value is None or accepts(value) for value in values):
            return None
        classes = set(map(type, values)) - {type(None)}
        if classes <= {_CLASSES.get(kind)}:
            return values
        if classes == {int} and kind in INTEGER_RANGES:
            numbers = [value for value in values if value is not None]
            return values if min(numbers) in INTEGER_RANGES[kind] and max(numbers) in INTEGER_RANGES[kind] else None
        convert = converter(data_type, self._system.kinds)
        try:
            return [None if value is None else convert(value) for value in values]
        except MISFITS:
            return None

    def _rejection(self, values: Sequence[Any], data_type: DataType) -> Decision:
        each = [self._converted([value], data_type) for value in values]
        rejected = [index for index, converted in enumerate(each) if converted is None]
        return Decision('reject', format_type(data_type), [converted and converted[0] for converted in each], rejected)


def _used_type(column: _Column) -> DataType:
    """The column's type with only as many digits before the point as its values have."""
    assert column.type is not None
    digits = digits_of(column.type)
    if digits is None or column.stored is None:
        return column.type
    whole = max((Decimal(value).adjusted() + 1 for value in column.stored() if value), default=0)
    return 'decimal', max(whole, 0) + digits[1], digits[1]


def _has_value(values: Iterable[Any]) -> bool:
    return any(value is not None for value in values)


def _has_fractions(data_type: DataType) -> bool:
    return data_type[0] in FLOATS or (data_type[0] == 'decimal' and data_type[2] != 0)


def _members(kind: str, containers: Iterable[Any], pick: Convert) -> Iterator[Any]:
    shape = list if kind == 'list' else dict
    return (member for container in containers if isinstance(container, shape) for member in pick(container))


def _named(name: str, struct: dict[str, Any]) -> list[Any]:
    return [struct.get(name)]
