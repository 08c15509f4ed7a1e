"""What `record.items` gives if the record has a field with the name of one of its methods."""

from __future__ import annotations

import os
import sys

from ._errors import UnsupportedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn

_ARITHMETIC = 'add sub mul truediv floordiv mod divmod pow and or xor lshift rshift'.split()
_USES = (
    'str repr format bytes bool int float index round trunc floor ceil neg pos abs invert hash eq ne lt le gt ge '
    'len iter reversed contains getitem setitem delitem reduce_ex'
).split()


class HiddenField:
    """Calling it calls the method, as `json` and `pickle` do. Any other use meant the field, and ends the run."""

    __slots__ = ('_method', '_file', '_line')

    def __init__(self, method: Callable[..., Any]) -> None:
        """Must be called by the property that the user's code reads."""
        reader = sys._getframe(2)
        self._method, self._file, self._line = method, reader.f_code.co_filename, reader.f_lineno

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return self._method(*arguments, **options)

    def __getattr__(self, name: str) -> Any:
        if name.startswith('_'):
            return getattr(self._method, name)
        self.refuse()

    @property  # type: ignore[misc]
    def __class__(self) -> NoReturn:  # type: ignore[override]
        """`isinstance` asks for it."""
        self.refuse()

    def refuse(self, *_: Any) -> NoReturn:
        name = self._method.__name__
        raise UnsupportedError(
            f'{os.path.basename(self._file)}, line {self._line}: .{name} is a method of the record, which hides '
            f'its field {name!r}; write [{name!r}] to read the field'
        )


for _name in (*_USES, *_ARITHMETIC, *(f'r{name}' for name in _ARITHMETIC)):
    setattr(HiddenField, f'__{_name}__', HiddenField.refuse)
