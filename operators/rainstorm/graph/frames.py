"""A batch step whose function takes and returns a DataFrame."""

from __future__ import annotations

from .._steps import Batch

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

MODULES = {'pandas': 'pandas', 'polars': 'polars', 'arrow': 'pyarrow'}
TYPES = (str, int, float, bool)


class FrameBatch(Batch):
    """`types` has the Python types of some columns, so that they do not depend on the values in one batch."""

    def __init__(
        self, fn: Callable[..., Any], size: int | None, stateful: bool, frame: str, types: Mapping[str, type] | None
    ) -> None:
        super().__init__(fn, size, stateful)
        if not isinstance(frame, str):
            raise TypeError(f"{self.name}: frame= must be a string such as 'pandas', not {frame!r}")
        if frame not in MODULES:
            raise ValueError(f"{self.name}: frame= must be 'pandas', 'polars' or 'arrow', not {frame!r}")
        for column, kind in (types or {}).items():
            if kind not in TYPES:
                raise ValueError(f'{self.name}: the type of {column!r} must be str, int, float or bool, not {kind!r}')
        from importlib.util import find_spec

        if find_spec(MODULES[frame]) is None:
            raise ImportError(f'{self.name} has frame={frame!r}, which needs `pip install {MODULES[frame]}`')
        self.frame = frame
        self.types = dict(types or {})
