"""Makes the callbacks of DuckDB's threads run on the thread that owns the database.

A user's function may rely on what its module set up for that thread, such as the rounding of decimals or a connection
to SQLite. So a statement on several threads is started elsewhere, and the owner serves its callbacks meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from threading import Event, Thread


class HomeThread:
    """`abort` gets an exception that reaches the waiting owner, as from a signal. It must make the statement end."""

    def __init__(self, abort: Callable[[BaseException], None]) -> None:
        self._abort = abort
        # Exists while the owner serves. None in it says that the statement has ended.
        self._requests: SimpleQueue[tuple[Callable[[], None], Event] | None] | None = None

    def serve_during(self, statement: Callable[[], bool]) -> bool:
        """Returns the outcome of `statement`, and only once that has ended, because it uses the caller's memory."""
        requests = self._requests = SimpleQueue()
        outcome: Future[bool] = Future()

        def run() -> None:
            try:
                outcome.set_result(statement())
            except BaseException as error:
                outcome.set_exception(error)
            finally:
                requests.put(None)

        Thread(target=run, name='rainstorm-statement', daemon=True).start()
        while not outcome.done():
            try:
                _serve(requests.get())
            except BaseException as error:
                self._abort(error)
        self._requests = None
        return outcome.result()

    def call(self, callback: Callable[[], None]) -> None:
        """For a thread of DuckDB's. A statement on one thread runs on the owner's anyway."""
        if self._requests is None:
            callback()
            return
        done = Event()
        self._requests.put((callback, done))
        done.wait()


def _serve(request: tuple[Callable[[], None], Event] | None) -> None:
    if request is None:
        return
    callback, done = request
    try:
        callback()
    finally:
        done.set()
