"""How the sessions of a key are stored: one flat tuple, which takes half the memory of nested lists."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from typing import Any

# In use, a session is a list of these. `OPENED` is the time and rank of the record that began it.
FIRST, LAST, STATE, OPENED = range(4)
# In the tuple, the rank follows the time of `OPENED`.
SESSION_ITEMS = 5


def sessions_in(stored: tuple[Any, ...]) -> list[list[Any]]:
    starts = range(0, len(stored), SESSION_ITEMS)
    return [[*stored[at : at + OPENED], stored[at + OPENED : at + SESSION_ITEMS]] for at in starts]


def flatten(sessions: Iterable[Sequence[Any]]) -> tuple[Any, ...]:
    return tuple([item for one in sessions for item in (*one[:OPENED], *one[OPENED])])


def place_of(stored: tuple[Any, ...], opened: tuple[Any, ...]) -> int | None:
    """Where the session with this `OPENED` begins in the tuple."""
    for at in range(0, len(stored), SESSION_ITEMS):
        if stored[at + OPENED : at + SESSION_ITEMS] == opened:
            return at
    return None
