"""The statement `LOAD 'names.py'`, which offers the functions of a Python file to a script."""

from __future__ import annotations

import os
import re

from ..._dataclass import dataclass
from ..._patterns import lazy_pattern
from .statements import Span

# The engine finds the files to upload and to watch by the same pattern (src/operator/command/loaded-files.ts).
_STATEMENT = lazy_pattern(r"(?i:LOAD)\s*'([^'\n]+\.py)'", re.ASCII)


@dataclass(frozen=True)
class Load:
    path: str  # relative to the folder of the script
    place: int  # the byte at which the statement begins


def read_load(statement: Span) -> Load:
    """Raises SqlError."""
    found = _STATEMENT.fullmatch(statement.text)
    if found is None:
        raise statement.error("LOAD takes a Python file, as in LOAD 'names.py'. A job cannot load DuckDB's extensions.")
    path = os.path.normpath(found[1])
    if os.path.isabs(path) or path.split(os.sep)[0] == os.pardir:
        raise statement.error(
            'LOAD takes a relative path within the folder of the .sql file, because the job may move to other machines.'
        )
    return Load(path, len(statement.sql[: statement.start].encode()))
