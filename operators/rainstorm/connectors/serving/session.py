"""Answers the engine for one source or sink, and words its errors."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from traceback import format_exception
from typing import Any, NoReturn, Protocol

from ..endpoint import Endpoint
from ..errors import ConfigError, ConnectorError, Fenced, TemporaryError, Unavailable

Head = dict[str, Any]

_PACKAGE = os.path.dirname(os.path.dirname(os.path.dirname(__file__))) + os.sep
_CLASSES = {Unavailable: 'unavailable', TemporaryError: 'temporary', ConfigError: 'invalid', Fenced: 'fenced'}


class Connection(Protocol):
    def read(self) -> tuple[Head, bytes] | None: ...
    def write(self, kind: str, data: bytes = b'', **members: Any) -> None: ...


class Session:
    """The conversation of one source or sink with the engine. `end` ends it with an exit code.

    Attributes:
        endpoint: The instance that classifies errors, once there is one.
        install: The command that installs its client library.
        secrets: The values that no message may show.
    """

    def __init__(self, connection: Connection, end: Callable[[int], NoReturn] = os._exit) -> None:
        self.connection = connection
        self._end = end
        self.endpoint: Endpoint | None = None
        self.install: str | None = None
        self.secrets: Sequence[str] = ()
        self._warned: set[str] = set()
        self._warnings: list[str] = []
        self._gaps: list[str] = []

    def warn(self, message: str) -> None:
        if message not in self._warned:
            self._warned.add(message)
            self._warnings.append(self.masked(message))

    def report_gap(self, message: str) -> None:
        self._gaps.append(self.masked(message))

    def answer(self, kind: str, data: bytes = b'', **members: Any) -> None:
        """The warnings and gaps so far go with it."""
        warnings = [self._warnings.pop(0) for _ in range(len(self._warnings))]
        gaps = [self._gaps.pop(0) for _ in range(len(self._gaps))]
        self.connection.write(kind, data, **members, warnings=warnings, gaps=gaps)

    def failure(self, error: BaseException) -> Head:
        """The members of the frame `raised`."""
        known = self.classified(error)
        if known is not None:
            name = next((name for kind, name in _CLASSES.items() if isinstance(known, kind)), 'failed')
            details = {'newest': getattr(known, 'newest', None), 'table': known.table}
            details['retryAfter'] = getattr(known, 'retry_after', None)
            return {'class': name, 'reason': self.masked(str(known)), **details}
        trace = error.__traceback__
        while trace is not None and trace.tb_frame.f_code.co_filename.startswith(_PACKAGE):
            trace = trace.tb_next
        lines = format_exception(type(error), error, trace) if trace else []
        reason = f'{type(error).__name__}: {error}'
        return {'class': 'bug', 'reason': self.masked(reason), 'trace': self.masked(''.join(lines))}

    def exit(self, last_calls: Callable[[], object]) -> NoReturn:
        """Ends without waiting for the threads of a client. The exit code is 1 if `last_calls` raises."""
        code = 0
        try:
            last_calls()
        except Exception as error:
            failure = self.failure(error)
            print(failure.get('trace') or failure['reason'], file=sys.stderr)
            code = 1
        sys.stdout.flush()
        sys.stderr.flush()
        self._end(code)

    def classified(self, error: BaseException) -> ConnectorError | None:
        if isinstance(error, ConnectorError):
            return error
        if isinstance(error, ModuleNotFoundError) and self.install is not None:
            problem = f'its connector needs the Python module {error.name}'
            return ConnectorError(f'{problem}; install it with: {self.install}')
        if self.endpoint is None or not isinstance(error, Exception):
            return None
        try:
            return self.endpoint.classify(error)
        except Exception as second:  # the engine must still get an answer
            return ConnectorError(f'classify() raised {second!r} for {error!r}')

    def masked(self, text: str) -> str:
        for secret in filter(None, self.secrets):
            text = text.replace(secret, '***')
        return text
