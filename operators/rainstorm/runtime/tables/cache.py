"""The state of a step with `cache=FIELD`: the fields that its function has added, by the value of that field.

1. An entry belongs to one `version` of the step. Those of another are never found, and expire like any unused entry.
2. An entry is *used* while a row of a table has its value. A record of a stream uses it only for a moment.
3. An entry that has been unused for the time to live is deleted, once the step next has rows.
"""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from pickle import dumps, loads
from time import time_ns

from ..._errors import UnsupportedError
from .groups import digest_of, may_spill
from .row_calls import RowCalls

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from ...graph.tables import RowStep
    from ...state.store import StepState
    from ..context import Context
    from .row_calls import Outcome


class Cache:
    def __init__(self, context: Context, node: RowStep, state: StepState) -> None:
        assert node.caching is not None
        self._name = node.label
        self._field, self._ttl = node.caching.field, node.caching.ttl
        self._prefix = b'%d ' % node.edition
        self._calls = RowCalls(context, node)
        self._entries = state.table('entries')  # the pickled fields, or None for a row that was dropped
        self._users = state.table('users')  # how many rows of a table use each entry
        self._uses = state.table('uses')  # by the key of such a row, its entries
        self._unused = state.table('unused')  # since when, in microseconds
        self._expiry: list[tuple[int, bytes]] = []  # a heap of the same, with outdated items
        state.order_of = may_spill('entries', 'users', 'uses')

    def rebuild(self) -> None:
        self._expiry = [(since, entry) for entry, since in self._unused.items()]
        heapify(self._expiry)

    def outcomes(self, rows: list[Any]) -> tuple[list[Outcome], list[bytes | None]]:
        """For each row, its outcome, and its entry unless it has failed. Pass those entries to `use` or `touch`."""
        self._expire()
        entries: list[Any] = list(map(self._entry_of, rows))
        known: dict[bytes, bytes | Exception | None] = {}
        missing: dict[bytes, Any] = {}
        for entry, row in zip(entries, rows):
            if isinstance(entry, bytes) and entry not in known:
                known[entry] = self._entries.get(entry)
                if known[entry] is None:
                    missing[entry] = row
        # The function gets copies, so that the fields which it adds in place can be told from the others.
        computed = self._calls.outcomes([_copy_of(row) for row in missing.values()])
        for (entry, row), outcome in zip(missing.items(), computed):
            known[entry] = added = self._added_fields(row, outcome)
            if isinstance(added, bytes):
                self._entries.put(entry, added)
        stored: list[Any] = [known[entry] if isinstance(entry, bytes) else entry for entry in entries]
        outcomes = [_completed(row, added) for row, added in zip(rows, stored)]
        return outcomes, [entry if isinstance(added, bytes) else None for entry, added in zip(entries, stored)]

    def use(self, key: Any, entries: Iterable[bytes | None]) -> None:
        """The row of a table with this key now uses these entries, and no others (2)."""
        before = set(self._uses.get(key, ()))
        now = set(filter(None, entries))
        if now == before:
            return
        for entry in now - before:
            self._users.put(entry, self._users.get(entry, 0) + 1)
            self._unused.delete(entry)
        for entry in before - now:
            if users := self._users.get(entry) - 1:
                self._users.put(entry, users)
            else:
                self._users.delete(entry)
                self.touch([entry])
        if now:
            self._uses.put(key, tuple(now))
        else:
            self._uses.delete(key)

    def touch(self, entries: Iterable[bytes | None]) -> None:
        """These entries are unused from now on."""
        now = time_ns() // 1000
        for entry in filter(None, entries):
            if entry not in self._unused.data:
                heappush(self._expiry, (now, entry))
            self._unused.put(entry, now)

    def _expire(self) -> None:
        oldest = time_ns() // 1000 - self._ttl
        while self._expiry and self._expiry[0][0] <= oldest:
            _, entry = heappop(self._expiry)
            since = self._unused.get(entry)
            if since is not None and since > oldest:
                heappush(self._expiry, (since, entry))
            elif since is not None:
                self._unused.delete(entry)
                self._entries.fetch([entry])
                self._entries.delete(entry)

    def _entry_of(self, row: Any) -> bytes | Exception:
        try:
            return self._prefix + digest_of(row[self._field])
        except (LookupError, TypeError, ValueError) as error:
            return ValueError(f'cache= needs the field {self._field!r}, with a JSON value or bytes ({error!r})')

    def _added_fields(self, row: Any, outcome: Outcome) -> bytes | Exception:
        if isinstance(outcome, Exception):
            return outcome
        if not outcome:
            return dumps(None)
        result = outcome[0]
        if len(outcome) > 1 or not isinstance(result, dict):
            raise self._misuse('did not return one dictionary for a row')
        given = dict(row)
        for name, value in given.items():
            if name not in result or not _is_same(result[name], value):
                raise self._misuse(f'changed or removed the field {name!r}, or the order of its rows')
        try:
            return dumps({name: value for name, value in dict.items(result) if name not in given})
        except Exception as error:
            return TypeError(f'cache= cannot store the added fields, because they cannot be pickled ({error})')

    def _misuse(self, problem: str) -> UnsupportedError:
        remedy = "with cache=, return the row with further fields, as in {**row, 'vector': vector}"
        return UnsupportedError(f'{self._name} {problem}; {remedy}')


def _copy_of(row: Any) -> Any:
    """The row of a CSV file cannot be changed."""
    return type(row)(row) if isinstance(row, dict) else row


def _is_same(value: Any, other: Any) -> bool:
    """`==` would not do for NaN and arrays."""
    return value is other or dumps(value) == dumps(other) or digest_of(value) == digest_of(other)


def _completed(row: Any, added: bytes | Exception) -> Outcome:
    if isinstance(added, Exception):
        return added
    fields = loads(added)
    return [] if fields is None else [{**row, **fields}]
