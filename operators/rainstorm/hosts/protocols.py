"""The interfaces through which the worker's collaborators see it and its socket. Only type checkers import them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from socket import socket
from typing import Any, Protocol

from ..runtime.builder import Builder
from ..runtime.context import Context
from ..runtime.deadline import DeadlinePause
from ..state.store import Store

Head = dict[str, Any]
# The data and members of the frames that answer a request in several steps.
Answers = Iterator[tuple[bytes, Head]]


class Connection(Protocol):
    socket: socket
    wrote: float

    def read(self) -> tuple[Head, bytes] | None: ...
    def has_frame(self) -> bool: ...
    def has_batch(self, seconds: float, is_next: bool = False) -> bool: ...
    def write(self, kind: str, data: bytes = b'', **members: Any) -> None: ...


class Progress(Protocol):
    """What a heartbeat reports."""

    connection: Connection
    store: Store | None
    done: Callable[[], int] | None
    pause: DeadlinePause


class OpenTask(Protocol):
    """A task whose part is built, and into which stored state can be loaded."""

    built: Builder
    context: Context

    def on_restore(self, head: Head, data: bytes, /) -> None: ...
    def finish_restore(self) -> None: ...
