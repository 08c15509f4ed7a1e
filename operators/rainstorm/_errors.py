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
