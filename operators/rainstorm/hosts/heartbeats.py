"""Reports the progress of slow work to the engine, from a thread of its own."""

from __future__ import annotations

from time import monotonic, sleep

TYPE_CHECKING = False
if TYPE_CHECKING:
    from _weakref import ref

    from .protocols import Progress

ALIVE_SECONDS = 1.0


def send_heartbeats(worker_ref: ref[Progress]) -> None:
    """Holds no reference to the worker while it sleeps, or the script's files would not be flushed at exit."""
    beats = 0
    while True:
        sleep(ALIVE_SECONDS)
        worker = worker_ref()
        if worker is None:
            return
        done, connection = worker.done, worker.connection
        if worker.pause.depth:
            done = _seconds  # such work takes as long as DuckDB needs
        before, beats = beats, 0 if worker.store is None else worker.store.beats
        if (done is not None or beats != before) and monotonic() - connection.wrote >= ALIVE_SECONDS:
            try:
                connection.write('alive', records=beats + (0 if done is None else max(0, done())))
            except OSError:
                return  # the engine has gone
        del worker, done, connection


def _seconds() -> int:
    return int(monotonic())
