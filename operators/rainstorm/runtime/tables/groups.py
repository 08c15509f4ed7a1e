"""What the operators of a table share."""

from __future__ import annotations

from hashlib import blake2b

from ..._results import json_writer
from ..chunk import Chunk
from ..operator import copy_record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..operator import Operator

    Group = tuple[Any, list[Any]]

_DIGEST_BYTES = 16
_PLAIN_KEYS = frozenset((str, int))


def emit_groups(operator: Operator, groups: list[Group]) -> None:
    """Like `Operator.emit`. A sample shows the rows, and not their groups."""
    if operator.context.tap is not None:
        operator.context.tap.emitted(operator, [row for _, rows in groups for row in rows])
    for consumer, side in operator.outputs if groups else ():
        is_last = (consumer, side) == operator.outputs[-1]
        own = groups if is_last else [(key, list(map(copy_record, rows))) for key, rows in groups]
        consumer.push(side, Chunk(own))


def key_of(row: Any, fields: Sequence[str]) -> Any:
    """Raises ValueError if the row has none."""
    if not isinstance(row, dict):
        raise ValueError(f'a row with a key must be a dictionary, not {type(row).__name__}')
    values = tuple([dict.get(row, name) for name in fields])
    if _PLAIN_KEYS.issuperset(map(type, values)):
        return values
    for name, value in zip(fields, values):
        if value is None:
            raise ValueError(f'the key field {name!r} is missing or None')
    text = json_writer().text
    return tuple(value if type(value) in _PLAIN_KEYS else (text(value),) for value in values)


def digest_of(value: Any) -> bytes:
    """Equal for two strings, byte strings or JSON values that are equal."""
    if isinstance(value, bytes):
        kind, data = b'bytes', value
    elif isinstance(value, str):
        kind, data = b'text', value.encode('utf-8', 'surrogatepass')
    else:
        kind, data = b'json', json_writer().text(value).encode('utf-8', 'surrogatepass')
    return blake2b(data, digest_size=_DIGEST_BYTES, person=kind).digest()


def may_spill(*tables: str) -> Callable[[Any], Callable[[Any], int] | None]:
    """The `order_of` of a state whose `tables` may spill, in any order."""
    return dict.fromkeys(tables, _no_order).get


def _no_order(value: Any) -> int:
    return 0
