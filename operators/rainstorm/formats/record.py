"""The results of aggregates and joins."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class Record(dict):  # type: ignore[type-arg]
    """A dictionary whose fields can also be read as attributes, like those of a CSV row: `result.revenue`.

    A field that has the name of a dictionary method, such as `items`, needs `result['items']`.
    """

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(
                f'the record has no field {name!r}; its fields are {", ".join(map(str, self))}'
            ) from None

    def copy(self) -> Record:
        return Record(self)
