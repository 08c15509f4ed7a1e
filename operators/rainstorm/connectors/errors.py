"""The classes of errors. A connector only classifies an error, and the engine decides whether to try again."""

from __future__ import annotations

from collections.abc import Mapping

from .._errors import ConnectorError as ConnectorError
from .._errors import Unavailable as Unavailable


class ConfigError(ConnectorError):
    """A mistake in the URL or the options. The job is refused.

    Example:
        >>> from rainstorm.connectors import ConfigError
        >>> error = ConfigError('the URL names no stream; write redis://HOST/STREAM')
    """


class TemporaryError(ConnectorError):
    """The server answered with an error that may pass. The job tries again, but fails after five minutes of that.

    Example:
        >>> from rainstorm.connectors import TemporaryError
        >>> error = TemporaryError('deadlock')
    """


class Fenced(ConnectorError):
    """A later attempt has opened the sink, so this one must not write.

    Args:
        newest: The epoch of that attempt.

    Example:
        >>> from rainstorm.connectors import Fenced
        >>> Fenced(7).newest
        7
    """

    def __init__(self, newest: int) -> None:
        super().__init__(f'the sink has been opened with the epoch {newest}')
        self.newest = newest


class RejectedRows(ConnectorError):
    """The sink refuses some rows, and has written nothing of the batch.

    The rows become dead letters, and the batch comes again without them, under the same number. A mirror or a changing
    query fails instead, because its table would be wrong without the rows.

    Args:
        reasons: Why each row is refused, by its index in `Batch.rows`. If the server does not say which row it was,
            pass only the reason: RainStorm then halves the batch until that row is alone.

    Example:
        >>> from rainstorm.connectors import RejectedRows
        >>> error = RejectedRows({3: 'the message is larger than 1 MB'})
    """

    def __init__(self, reasons: Mapping[int, str] | str) -> None:
        super().__init__(reasons)
        self.reasons = reasons
