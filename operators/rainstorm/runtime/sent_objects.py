"""Notices an object that equals only itself when it is sent to another stage a second time.

Each message has its own copy, so a set in the next stage would count several objects where one task counts one. The
sender says so, and marks the further copies. The job fails if the receiver hashes one, or compares it with another
object of its class; reading it does no harm. Python offers no way to notice `is`.
"""

from __future__ import annotations

from _weakref import ref
from contextlib import suppress
from functools import partial

from .._errors import UnsupportedError
from .._markers import identity_tests, markers, may_be_marker
from .._pickled import Reducers
from .._warnings import note

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# An object without weak references is kept alive by a set of objects, so a set has only this many of them.
HELD_OBJECTS = 10_000
REMEDY = 'give the class __eq__ and __hash__, as @dataclass(frozen=True) does, or run with one task'


class Objects:
    """A set of objects by identity, which never hashes them."""

    def __init__(self) -> None:
        self._weak: dict[int, Callable[[], Any]] = {}
        self._held: dict[int, Any] = {}
        self._prune_at = HELD_OBJECTS

    def __contains__(self, value: Any) -> bool:
        known = self._weak.get(id(value))
        return id(value) in self._held or (known is not None and known() is value)

    def add(self, value: Any) -> None:
        if len(self._weak) >= self._prune_at:
            self._weak = {key: one for key, one in self._weak.items() if one() is not None}
            self._prune_at = HELD_OBJECTS + 2 * len(self._weak)
        if len(self._held) >= HELD_OBJECTS:
            self._held.clear()
        if type(value).__weakrefoffset__:
            self._weak[id(value)] = ref(value)
        else:
            self._held[id(value)] = value


class _MessageReducers(Reducers):
    def __init__(self) -> None:
        self._sent = Objects()
        self._noted: list[Any] = []

    def begin(self, sent: Objects) -> None:
        """Call this before a message is encoded, with the objects that its edge has sent."""
        self._sent, self._noted = sent, []

    def commit(self) -> None:
        """The message is sent, and not discarded."""
        for value in self._noted:
            self._sent.add(value)
        self._noted = []

    def __missing__(self, kind: type) -> Callable[[Any], Any]:
        reduce = super().__missing__(kind)
        if may_be_marker(kind):
            reduce = self[kind] = partial(self._reduce, reduce)
        return reduce

    def _reduce(self, reduce: Callable[[Any], Any], value: Any) -> Any:
        reduced = reduce(value)
        if value not in self._sent:
            self._noted.append(value)
        elif markers.path_of(value) is None:
            name = type(value).__name__
            problem = f'several records share a {name} object, and the next stage gets copies'
            note(f'copies of {name}', f'{problem}; if a step compares them, {REMEDY}')
            return further_copy, reduced[:2], *reduced[2:]
        return reduced


message_reducers = _MessageReducers()
_unpickled: list[Any] = []
_copies = Objects()


def further_copy(create: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    """Logged messages name this function, so it cannot move."""
    _unpickled.append(value := create(*arguments))
    return value


def watch_copies() -> None:
    """Call this once a message is decoded. The sets in its records have hashed their members by then."""
    while _unpickled:
        _copies.add(value := _unpickled.pop())
        kind: Any = type(value)
        if kind.__hash__ is object.__hash__:
            with suppress(TypeError):  # a built-in class cannot be changed, so it gets only the note
                kind.__hash__, kind.__eq__ = _hash_unless_copy, _equal_unless_copy


def _hash_unless_copy(value: Any) -> int:
    if value in _copies:
        shared = f'several records share a {type(value).__name__} object'
        raise UnsupportedError(f'{shared}, and a set or dictionary in the next stage would count its copies; {REMEDY}')
    return object.__hash__(value)


def _equal_unless_copy(value: Any, other: Any) -> Any:
    if value is not other and type(value) is type(other) and (value in _copies or other in _copies):
        shared = f'several records share a {type(value).__name__} object'
        raise UnsupportedError(f'{shared}, and its copies would not be equal in the next stage; {REMEDY}')
    return object.__eq__(value, other)


identity_tests.append(_equal_unless_copy)
