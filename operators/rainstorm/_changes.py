"""Values in a stream that tell a sink something other than "write this record".

The module is imported only by jobs that use one, so the sinks of other jobs do not look for them.
"""

from __future__ import annotations

from ._unfinished import ALWAYS_TRUE, UNFINISHED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, NoReturn

_ADVICE = (
    'this record is a rainstorm.Delete from an earlier step, which has only a .key; '
    'pass it on with `if isinstance(record, rainstorm.Delete): return record`, or delete in the last step'
)


class Delete:
    """A result that removes the record with this key from a sink with `keep='last'`.

    Return or yield it from a step. Later steps receive it like any other record, and must pass it on.

    Args:
        key: The value of the sink's key field, a `tuple` if the key has several fields, or a record that has them.

    Example:
        >>> import rainstorm
        >>> users = rainstorm.jsonl()
        >>> @users.transform
        ... def current(user):
        ...     return rainstorm.Delete(user['id']) if user['closed'] else user
        >>> users.test({'id': 7, 'closed': True})
        [Delete(7)]
    """

    __slots__ = ('key',)

    def __init__(self, key: Any) -> None:
        self.key = key

    def __repr__(self) -> str:
        return f'{type(self).__name__}({self.key!r})'

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Delete) and type(other) is type(self) and bool(other.key == self.key)

    def __hash__(self) -> int:
        return hash(self.key)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.key,)

    def __getitem__(self, name: Any) -> NoReturn:
        raise TypeError(_ADVICE)

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> NoReturn:
            raise AttributeError(_ADVICE)


UNFINISHED.add(Delete)
ALWAYS_TRUE.add(Delete)


class Moved(Delete):
    """Deletes the old key of the record that follows, so that a table can update the row instead."""

    __slots__ = ()


class OldRow(Delete):
    """Deletes one copy of a row from a table without a key. `key` is that row, as a dictionary or as JSON text."""

    __slots__ = ()


class Signal:
    """`code` is the letter of its control line."""

    def __init__(self, name: str, code: bytes) -> None:
        self.name = name
        self.code = code

    def __repr__(self) -> str:
        return self.name

    def __reduce__(self) -> str:
        return self.name


# Deletes every record of the sink.
TRUNCATE = Signal('TRUNCATE', b'X')
# A sink takes the results between these two together. Either may be repeated.
BEGIN = Signal('BEGIN', b'B')
END = Signal('END', b'E')
