"""Passes the engine's batches to a sink."""

from __future__ import annotations

from typing import NoReturn

from ..._errors import UnsupportedError
from ..errors import RejectedRows
from ..sink import Sink
from .columnar_batch import batch_of
from .delivered_batch import DeliveredBatch, RejectedResults, rejected_results
from .event_loop import blocking, result_of
from .session import Head, Session


def serve_sink(session: Session, sink: Sink, settings: Head) -> NoReturn:
    """Answers the frame `connect`, which has the `settings`, and all later ones."""
    try:
        written = opened(sink)
    except Exception as error:
        session.answer('raised', **session.failure(error))
    else:
        session.answer('connected', written=written)
    settings = settings_of(sink, settings)
    while _deliver_next(session, sink, settings):
        pass
    session.exit(lambda: result_of(sink.close()))


def settings_of(sink: Sink, connect: Head) -> Head:
    """For a `DeliveredBatch`."""
    return {**connect, 'keepsText': sink.column_types is not None, 'takesArrow': sink.takes_arrow}


def opened(sink: Sink) -> int | None:
    """Opens it, and returns the number of its last batch."""
    written: int | None = result_of(sink.open())
    if written is not None and (type(written) is not int or written < 0):
        raise TypeError(f'open() must return the number of a batch as an int, 0 or None, not {written!r}')
    return written


def _deliver_next(session: Session, sink: Sink, settings: Head) -> bool:
    """False at the end. An idle sink must not keep its last batch, since a process may have hundreds."""
    frame = blocking(session.connection.read)
    if frame is None or frame[0]['kind'] != 'deliver':
        return False
    try:
        rejected = _write(session, sink, batch_of(settings, *frame))
    except RejectedResults as error:
        session.answer('delivered', rejected=error.results())
    except (Exception, UnsupportedError) as error:
        session.answer('raised', **session.failure(error))
    else:
        session.answer('delivered', rejected=rejected)
    return True


def _write(session: Session, sink: Sink, batch: DeliveredBatch) -> list[Head]:
    """Returns the results that the sink has rejected."""
    try:
        result_of(sink.write(batch))
    except RejectedResults:
        raise
    except Exception as error:
        known = session.classified(error)
        if not isinstance(known, RejectedRows):
            raise
        return rejected_results(known, batch.indexes, session.masked)
    return []
