"""What the values of a column mean in PostgreSQL, beyond their type. `translate/` makes a query respect that."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._dataclass import dataclass, replace
from ..formats.data_types import parse_type
from .duckdb.types import DECIMAL_DIGITS_MAX, DataType, decimal_shape

# The decimal places with which a query computes. PostgreSQL gives 1 / 3.0 as many.
SCALE_MAX = 20
# A value that does not fit asks for a wider column type. With these prefixes, it asks instead for a wider type for
# arithmetic, or for more enum labels.
REQUEST = 'meaning '
LABELS_REQUEST = f'{REQUEST}labels '
_MEMBERS = {'isInexact': 'is_inexact', 'textCollation': 'text_collation'}


@dataclass(frozen=True)
class Meaning:
    """The engine's `ColumnMeaning`, and how a query holds such values.

    Attributes:
        kind: 'numeric' is a number of any size, which is held as text. 'decimal' and 'money' are held as numbers,
            'json' as JSON, 'interval' as such, and 'plain' is an array or JSON that means what its type says.
            'enum', 'citext', 'char', 'text' and 'other' are text.
        type: PostgreSQL's name for the type.
        depth: The number of lists around the values.
        labels: Those of an enum, in their order.
        size: The length of a 'char', or the decimal places that a number has at least.
        collation: Only if it does not sort by code point.
        text_collation: The same for text that is made from an 'enum', a 'json' or an 'other' value.
        is_inexact: Whether values with different text may be equal.
        arithmetic: The type in which a query computes with a 'numeric', or has computed a 'decimal' from one.
        is_widened: Whether that type was chosen for a value that did not fit the first one. It then rounds no value
            to fewer than `SCALE_MAX` places.
        is_copied: For an array of an input, whether the query may pass it on whole.
        is_iterated: Likewise, whether the query reads its elements.
        needs_bounds: Likewise, whether the query may subscript or compare it.
    """

    kind: str
    type: str
    depth: int = 0
    labels: tuple[str, ...] = ()
    size: int = 0
    collation: str = ''
    is_inexact: bool = False
    arithmetic: str = ''
    is_widened: bool = False
    text_collation: str = ''
    is_copied: bool = False
    is_iterated: bool = False
    needs_bounds: bool = False

    @staticmethod
    def from_json(data: Mapping[str, Any]) -> Meaning:
        members = {_MEMBERS.get(name, name): value for name, value in data.items()}
        return Meaning(**{**members, 'labels': tuple(data.get('labels', ()))})

    @property
    def is_number(self) -> bool:
        return self.kind in ('numeric', 'decimal', 'money')

    @property
    def is_json(self) -> bool:
        return self.kind in ('json', 'plain') and not self.depth

    @property
    def is_marked(self) -> bool:
        """Whether a value may come with marks (`read/marked_values.py`)."""
        return self.is_json or self.depth > 0

    def of_column(self, declared: str) -> Meaning:
        """The meaning for a column of this type. A decimal with more digits than DuckDB has becomes a 'numeric'."""
        if self.kind != 'decimal':
            return self
        data_type = parse_type(declared)
        while data_type[0] == 'list':
            data_type = data_type[1]
        _, digits, scale = data_type
        _, size = decimal_shape(data_type)
        if digits is not None and digits <= DECIMAL_DIGITS_MAX:
            return replace(self, size=size)
        scale = SCALE_MAX if scale is None else min(scale, SCALE_MAX)
        return replace(self, kind='numeric', size=size, arithmetic=f'decimal({DECIMAL_DIGITS_MAX},{scale})')

    def widened(self, request: str | None) -> Meaning:
        """With the type that a value has asked for, if any. An enum gets its new labels from the source."""
        if request is None or request.startswith(LABELS_REQUEST) or not self.is_number:
            return self
        return replace(self, kind='numeric', arithmetic=request.removeprefix(REQUEST), is_widened=True)


def json_meanings(columns: Mapping[str, str]) -> dict[str, Meaning]:
    """A meaning for each column with JSON at any depth, so that JSON's null stays distinct from NULL."""
    return {name: Meaning('plain', 'json') for name, kind in columns.items() if _has_json(parse_type(kind))}


def _has_json(data_type: DataType) -> bool:
    if data_type[0] == 'struct':
        return any(map(_has_json, data_type[1].values()))
    return _has_json(data_type[-1]) if data_type[0] in ('list', 'map') else bool(data_type[0] == 'json')
