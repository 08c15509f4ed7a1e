"""States and records as bytes, for other processes of the same file.

`pickle` finds functions by their names, so it refuses the one in `defaultdict(lambda: 0)`. Such functions travel as
their code (`_function_code.py`); nothing else pays for that.
"""
from __future__ import annotations

import pickle
from io import BytesIO
from types import CellType, FunctionType

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

PROTOCOL = 5
loads = pickle.loads


def dumps(value: Any) -> bytes:
    try:
        return pickle.dumps(value, PROTOCOL)
    except Exception:
        file = BytesIO()
        Pickler(file, PROTOCOL).dump(value)
        return file.getvalue()


class Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        if type(value) is not FunctionType or '<' not in value.__qualname__:
            return NotImplemented
        from ._function_code import dump_code

        code = dump_code(value.__module__, value.__code__)
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        return function_of, (value.__module__, code, value.__defaults__, cells)


def function_of(module: str, code: bytes, defaults: tuple[Any, ...] | None, cells: list[Any]) -> FunctionType:
    from importlib import import_module

    from ._function_code import load_code

    names = import_module(module).__dict__
    function = FunctionType(load_code(module, code), names, None, defaults, tuple(map(CellType, cells)))
    function.__qualname__ = f'<locals>.{function.__name__}'  # so that it can be stored again
    return function
