"""The errors of the SQL subpackage."""

from __future__ import annotations

import re

# As in `src/job/location.ts`. The engine cannot recognize a URL of which an error shows only the end.
_URL = re.compile(r"'\w+://(?:[^'\n]|'')*|\w://\S*")
_USER_AND_PASSWORD = re.compile(r'^([^/]*//[^/:?[]*:)(?:[^/]*|(?!\d+[,/?])[^@]*)@')
_SECRET_PARAMETER = re.compile(r'(?i)([?&][\w.-]*(?:password|passwd|secret|token|api[_-]?key|signature)=)[^&]+')


def _without_passwords(text: str) -> str:
    return _URL.sub(lambda url: _SECRET_PARAMETER.sub(r'\1***', _USER_AND_PASSWORD.sub(r'\1***@', url[0])), text)


class SqlError(Exception):
    """A query cannot run. The message is complete and meant for the user."""

    def __str__(self) -> str:
        return _without_passwords(super().__str__())


class DataError(SqlError):
    """A value has failed a running query. `cause` is DuckDB's message, without a remedy."""

    def __init__(self, message: str, cause: str) -> None:
        super().__init__(message)
        self.cause = cause


class LibraryError(SqlError):
    """DuckDB cannot be found or loaded on this machine."""


class DuckError(Exception):
    """DuckDB has refused or failed a statement."""

    @property
    def is_about_data(self) -> bool:
        """Whether a value caused the error, as opposed to a lack of memory, a full disk or a bug."""
        return str(self).startswith(_DATA_ERRORS)

    @property
    def summary(self) -> str:
        """The first line, without the generated statement that DuckDB quotes after it."""
        return str(self).partition('\n')[0]


class UnreadablePlan(Exception):
    """The rewriter has no rule for a part of the plan, so the query is recomputed as a whole."""


_DATA_ERRORS = (
    'Conversion Error',
    'Invalid Input Error',
    'Out of Range Error',
    'Divide by Zero Error',
    'Decimal Error',
    'Invalid Error',
    'Syntax Error',
    'Not implemented Error',
)


def at_place(message: str, sql: str, offset: int | None) -> SqlError:
    """An error that shows the line of `sql` with a caret at `offset`, which counts bytes."""
    data = sql.encode()
    if offset is None or offset > len(data):
        return SqlError(message)
    before = data[:offset].decode(errors='ignore').split('\n')
    line = _without_passwords(sql.split('\n')[len(before) - 1]).replace('\t', ' ')
    column = len(_without_passwords(before[-1]))
    start = max(0, column - 60)
    label = f'LINE {len(before)}: {"..." if start else ""}'
    shown = line[start : start + 100] + ('...' if len(line) > start + 100 else '')
    return SqlError(f'{message}\n\n{label}{shown}\n{" " * (len(label) + column - start)}^')


class MalformedError(Exception):
    """A batch has a row that DuckDB cannot parse, and the caller has not asked for it to be found."""
