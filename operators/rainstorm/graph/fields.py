"""How a built-in aggregation reads a field that a record may lack."""

from __future__ import annotations

from .._rows import is_attribute
from .._steps import write_fields

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from .._loop import Loop


class NamedField:
    """An optional field that is absent reads as None."""

    def __init__(self, name: str, is_optional: bool) -> None:
        self.name, self.is_optional = name, is_optional

    def write(self, loop: Loop, target: str, is_row: bool, role: str) -> None:
        if is_row or isinstance(loop.form, dict) and self.name in loop.form:
            write_fields(loop, target, (self.name,), is_row, role)
            return
        record = loop.record
        if '.' in self.name:
            loop.add(f'{target} = {loop.bind(self._nested)}({record})', role)
            return
        loop.add('try:')
        loop.add(f'    {target} = {record}[{self.name!r}]', role)
        loop.add(f'except {loop.bind(KeyError)}:')
        loop.add(f'    {target} = {loop.bind(self._absent)}()', role)
        if is_attribute(self.name):
            loop.add(f'except {loop.bind(TypeError)}:')
            loop.add(f'    {target} = {loop.bind(self._attribute)}({record})', role)

    def _nested(self, record: Any) -> Any:
        """`geo.country` is the member of that very name, or else `country` inside `geo`."""
        if self.name in record:
            return record[self.name]
        try:
            name = self.name
            while '.' in name and record is not None and not (isinstance(record, dict) and name in record):
                outer, name = name.split('.', 1)
                record = record[outer]
            if record is not None:
                return record[name]
        except KeyError:
            pass
        return self._absent()

    def _attribute(self, record: Any) -> Any:
        """Text, a number or a list has no fields at all, which is an error even for an optional field."""
        if self.is_optional and not isinstance(record, (str, int, float, list)):
            return getattr(record, self.name, None)
        return getattr(record, self.name)

    def _absent(self) -> Any:
        if self.is_optional:
            return None
        raise KeyError(
            f'the record has no field {self.name!r}; to skip such records, pass optional=True to the aggregation'
        ) from None
