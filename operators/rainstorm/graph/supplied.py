"""The function of a step with `setup=` or `table=`, which gets further arguments after its record."""

from __future__ import annotations

from .._callables import Inspection
from .._errors import UnsupportedError
from .._waiting import waiting

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


class Supplied:
    """Calls `fn(record, what setup has returned, the rows of the table)`, without the arguments that it lacks.

    Those are not taken for state, because the check for that looks only at the `__wrapped__` of a library's object.
    """

    def __init__(self, fn: Callable[..., Any], setup: Callable[[], Any] | None) -> None:
        self.__wrapped__ = fn
        self.__name__ = Inspection(fn).name
        self.setup = setup
        self._prepared: list[Any] = []
        self._table: list[Any] = []

    def __call__(self, record: Any) -> Any:
        self.prepare()
        return self.__wrapped__(record, *self._prepared, *self._table)

    def prepare(self) -> None:
        """Runs `setup` unless this process has. No record is at fault if it fails, or takes long."""
        if self.setup is None or self._prepared:
            return
        try:
            with waiting.unhurried:
                self._prepared.append(waiting.call(self.__name__, self.setup))
        except Exception as error:
            from traceback import print_exception

            print_exception(error)
            problem = f'the setup of {self.__name__} raised {type(error).__name__}: {error}'
            raise UnsupportedError(f'{problem}; fix it, and run the job again') from error

    def show(self, rows: tuple[Any, ...]) -> None:
        self._table[:] = [rows]
