"""What changes in the states of a chain, so that another process can go on with them.

A journal has the newest times, the states that are new, and the keys that are gone. Who takes in a snapshot, which
may be made part by part between two batches, and then all journals since its first part was asked for, has the
states of the last journal: each says what is true at its end, so what an old one brings back is overwritten.
"""
from __future__ import annotations

from heapq import heapify
from itertools import islice

from ._folds import FUTURE, Keyed, Session, Sessions
from ._grouping import Groupings
from ._pickled import dumps, loads

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ._folds import Fold

    States = dict[Any, dict[Any, Any]]  # by window and key
    Keys = dict[Any, list[Any]]

SNAPSHOT_KEYS = 10_000
# Follows the pickle, where readers ignore it, if keys are assigned to tasks by `_key_text.text_of_key`.
KEY_TEXT_MARK = b'2'


class Book:
    """The states of one fold, as journals write them. Sessions are all in the window None. A clock has none."""

    def __init__(self, fold: Fold) -> None:
        self.fold = fold
        self.times = self.read_times()

    def read_times(self) -> tuple[int, ...]:
        return self.fold.newest,

    def changes(self) -> Any:
        """What is new since the last time; None when nothing is."""
        times, (states, gone) = self.read_times(), self.taken()
        if not states and not gone and times == self.times:
            return None
        self.times = times
        return times, states, gone

    def restore(self, journal: Any) -> None:
        times, states, gone = journal
        if times is not None:
            self.times = times
            self.fold.newest = times[0]
        self.put(states)
        self.drop(gone)

    def snapshot(self) -> Iterator[Any]:
        """All there is, in parts."""
        has_parts = False
        for start in list(self.windows()):
            keys = iter(list(self.windows().get(start, ())))
            while part := list(islice(keys, SNAPSHOT_KEYS)):
                has_parts = True
                yield self.read_times(), {start: self.read(start, part)}, {}
        if not has_parts and self.fold.newest > -FUTURE:
            yield self.read_times(), {}, {}

    def release(self, start: Any, keys: list[Any]) -> Any:
        """The states of these keys. Here they are gone, which is a change. Times are each task's own."""
        states = {start: self.read(start, keys)}
        self.drop({start: keys})
        self.note({start: keys})
        return None, states, {}

    # -- what differs ----------------------------------------------------------------------------------------------

    def windows(self) -> States:
        return {}

    def taken(self) -> tuple[States, Keys]:
        """New states and keys that are gone; from now on they are old."""
        return {}, {}

    def read(self, start: Any, keys: list[Any]) -> dict[Any, Any]:
        """States of those keys that are still there."""
        return {}

    def put(self, states: States) -> None:
        pass

    def drop(self, keys: Keys) -> None:
        pass

    def note(self, gone: Keys) -> None:
        """The next changes will tell of these keys."""


class KeyedBook(Book):
    fold: Keyed

    def windows(self) -> States:
        return self.fold.states

    def taken(self) -> tuple[States, Keys]:
        fresh, gone = self.fold.fresh, self.fold.gone
        for start, states in fresh.items():
            self.fold.states[start].update(states)
        self.fold.fresh, self.fold.gone = {}, {}
        return fresh, gone

    def read(self, start: Any, keys: list[Any]) -> dict[Any, Any]:
        states = self.fold.states.get(start, {})
        return {key: states[key] for key in keys if key in states}

    def put(self, states: States) -> None:
        for start, found in states.items():
            self.fold.states.setdefault(start, {}).update(found)
        self.sort()

    def drop(self, keys: Keys) -> None:
        for start, gone in keys.items():
            states = self.fold.states.get(start, {})
            for key in gone:
                states.pop(key, None)
            if not states:
                self.fold.states.pop(start, None)
        self.sort()

    def note(self, gone: Keys) -> None:
        self.fold.gone = gone

    def sort(self) -> None:
        self.fold.starts = [start for start in self.fold.states if start is not None]
        heapify(self.fold.starts)


class SessionBook(Book):
    fold: Sessions

    def windows(self) -> States:
        return {None: self.fold.sessions}

    def taken(self) -> tuple[States, Keys]:
        touched, self.fold.touched = self.fold.touched, set()
        there = self.read(None, list(touched))
        gone = [key for key in touched if key not in there]
        return {None: there} if there else {}, {None: gone} if gone else {}

    def read(self, start: Any, keys: list[Any]) -> dict[Any, Any]:
        sessions = self.fold.sessions
        return {key: [(one.first, one.last, one.state) for one in sessions[key]] for key in keys if key in sessions}

    def put(self, states: States) -> None:
        for key, found in states.get(None, {}).items():
            self.drop({None: [key]})
            for first, last, state in found:
                self.fold.add(Session(key, first, last, state))
        self.fold.touched = set()

    def drop(self, keys: Keys) -> None:
        for key in keys.get(None, ()):
            for session in self.fold.sessions.pop(key, ()):
                session.is_open = False

    def note(self, gone: Keys) -> None:
        self.fold.touched.update(gone[None])


class NoData(Exception):
    """A state that no other process could go on with."""

    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f'the state of {step} cannot be serialized: {reason}')
        self.step = step
        self.reason = reason


class Journal:
    """The books of a chain. The places of its aggregates tell which is which.

    `is_timed`: the engine shares out lines of a clock, not records.
    """

    def __init__(self, folds: list[Fold], is_timed: bool) -> None:
        self.books = [
            KeyedBook(fold) if isinstance(fold, Keyed) else SessionBook(fold) if isinstance(fold, Sessions) else Book(fold)
            for fold in folds]
        self.is_timed = is_timed
        self.mark = KEY_TEXT_MARK
        self.groupings = Groupings([fold.aggregate for fold in folds])
        self.parts: Iterator[bytes] | None = None
        self.leaving: Iterator[tuple[int, int, Any, list[Any]]] | None = None

    def changes(self) -> bytes:
        """What is new since the last time; empty when nothing is."""
        found = {place: changes for place, book in enumerate(self.books) if (changes := book.changes()) is not None}
        return self.stored(found) if found else b''

    def discard(self) -> None:
        """Like `changes`, when the engine recovers the states by replay and does not need them."""
        for book in self.books:
            book.changes()

    def stored(self, states: dict[int, Any]) -> bytes:
        try:
            return dumps(states) + (self.mark and self.groupings.line + self.mark)
        except Exception:
            for place, found in states.items():
                try:
                    dumps(found)
                except Exception as error:
                    raise NoData(self.books[place].fold.aggregate.name, str(error)) from None
            raise

    def restore(self, journal: bytes) -> None:
        if journal.endswith(KEY_TEXT_MARK):
            self.groupings.check(journal, len(journal) - len(KEY_TEXT_MARK))
        elif self.mark:
            from ._slots import keep_first_numbers

            keep_first_numbers()
            self.mark = b''
        for place, changes in loads(journal).items():
            self.books[place].restore(changes)

    def snapshot(self) -> bytes:
        """The next part of a snapshot; empty behind its last one."""
        if self.parts is None:
            self.parts = (self.stored({place: part}) for place, book in enumerate(self.books)
                          for part in book.snapshot())
        part = next(self.parts, b'')
        if not part:
            self.parts = None
        return part

    def release(self, shares: list[list[int]]) -> tuple[int, bytes, bytes]:
        """The next states of keys in these slots: of which share they are, and what has changed here.

        There is nothing in what follows the last ones.
        """
        if self.leaving is None:
            self.leaving = self.keys_of(shares)
        for share, place, start, keys in self.leaving:
            return share, self.stored({place: self.books[place].release(start, keys)}), self.changes()
        self.leaving = None
        return 0, b'', b''

    def keys_of(self, shares: list[list[int]]) -> Iterator[tuple[int, int, Any, list[Any]]]:
        """The keys of each share, some at a time, with their aggregate and window."""
        from ._slots import slot_of_number, slot_of_record

        slot_of = slot_of_number if self.is_timed else slot_of_record
        share_of = {slot: share for share, slots in enumerate(shares) for slot in slots}
        found: dict[tuple[int, int, Any], list[Any]] = {}
        for place, book in enumerate(self.books):
            for start, states in book.windows().items():
                for key in states:
                    share = share_of.get(slot_of(key))
                    if share is not None:
                        found.setdefault((share, place, start), []).append(key)
        for (share, place, start), keys in found.items():
            for at in range(0, len(keys), SNAPSHOT_KEYS):
                yield share, place, start, keys[at:at + SNAPSHOT_KEYS]
