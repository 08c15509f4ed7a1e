"""Errors that any layer of the package may raise."""


class UnsupportedError(BaseException):
    """The data shows that the job cannot give correct results. It ends the run, whatever the user's code catches."""


class NarrowTypesError(UnsupportedError):
    """A query needs wider types than were guessed. `request` tells the engine which ones (`src/job/wider-types.ts`)."""

    def __init__(self, message: str, request: object = None) -> None:
        super().__init__(message)
        self.request = request


class SpillError(BaseException):
    """State cannot spill to disk. No record is at fault, and an `Exception` would become a dead letter."""


class SourceChangedError(BaseException):
    """A file no longer has the records of a range. No record is at fault, so it is no `Exception` either."""

    def __init__(self, path: str, how: str) -> None:
        super().__init__(how)
        self.path = path


class ConnectorError(Exception):
    """A permanent error, such as a wrong password. The job fails with this message, and can be resumed.

    Any other exception does the same, but is shown with its traceback.

    Args:
        table: For a source with several tables, the URL of the only one that it concerns.

    Example:
        >>> from rainstorm.connectors import ConnectorError
        >>> error = ConnectorError('the stream orders does not exist; create it, and run the job again')
    """

    table: str | None = None

    def __init__(self, *args: object, table: str | None = None) -> None:
        super().__init__(*args)
        self.table = table


class Unavailable(ConnectorError):
    """A server is down. A running job waits for as long as it takes, and shows the message in `status`.

    From a connector, it refuses a new job. From a `filter`, `transform` or `batch` function, it makes no dead letter:
    the step pauses, and then repeats the call.

    Args:
        retry_after: How many seconds to pause. By default, the pauses double from 0.1 to 5 seconds.

    Example:
        >>> import rainstorm
        >>> error = rainstorm.Unavailable('the server is still loading its data', retry_after=30)
    """

    retry_after: float | None = None

    def __init__(self, *args: object, retry_after: float | None = None, table: str | None = None) -> None:
        super().__init__(*args, table=table)
        if retry_after is not None and not (isinstance(retry_after, (int, float)) and 0 <= retry_after <= 86_400):
            raise ValueError(f'retry_after= must be a number of seconds, at most a day, not {retry_after!r}')
        self.retry_after = retry_after
