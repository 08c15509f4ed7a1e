"""Failures of the store. No record is at fault, so they are not an `Exception`, which would become a dead letter."""

from __future__ import annotations


class UnserializableStateError(BaseException):
    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f'the state of {step} cannot be serialized: {reason}')
        self.step = step
        self.reason = reason


class UnreadableStateError(BaseException):
    """The stored state of `step` cannot be loaded, for example because its class has been renamed."""

    def __init__(self, step: str, cause: BaseException, is_droppable: bool = True) -> None:
        self.step, self.is_droppable = step, is_droppable
        self.reason = f'{type(cause).__name__}: {cause}'
        super().__init__(f'the state of {step} cannot be loaded: {self.reason}')
