"""Classifies the errors of deltalake. It has no class for those of the store, so their text is all that there is."""

from __future__ import annotations

import re

from deltalake.exceptions import DeltaError

from rainstorm.connectors import ConnectorError, TemporaryError, Unavailable

_UNREACHABLE = re.compile(r'error sending request|request or response body error|error decoding response body')
_BUSY = re.compile(r'status code: (?:408|429|50[0234])')
# Colors, and the arrows that join the causes of an error.
_DECORATION = re.compile(r'(?:\x1b\[[\d;]*m|[\s↳])+')


def classify(error: Exception) -> ConnectorError | None:
    # Some errors of the client have the plain class Exception.
    if not isinstance(error, (DeltaError, OSError)) and type(error) is not Exception:
        return None
    message = _DECORATION.sub(' ', str(error)).strip()
    if _UNREACHABLE.search(message):
        return Unavailable(message)
    return TemporaryError(message) if _BUSY.search(message) else ConnectorError(message)
