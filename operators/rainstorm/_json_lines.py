"""JSON, a value a line."""
from __future__ import annotations

from json import JSONDecodeError, JSONDecoder, loads

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

scan = JSONDecoder().scan_once  # type: ignore[attr-defined]


def record(line: str) -> Any:
    """json.loads without its preparations, which take longer than a short line. Blank lines are no records."""
    try:
        value, end = scan(line, 0)
        if end == len(line):
            return value
    except (StopIteration, ValueError):
        pass
    except TypeError:  # its reader has already made a dictionary of it
        return line
    if not line or line.isspace():
        return None
    try:
        return loads(line)
    except JSONDecodeError as error:
        raise ValueError(f'invalid JSON at character {error.pos + 1}: {error.msg}') from None
