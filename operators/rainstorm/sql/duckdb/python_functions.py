"""The Python functions that a query may call. Only a query that has some imports `python_calls.py`, which runs them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ..._dataclass import dataclass
from .database import Database
from .errors import DuckError, SqlError
from .scratch import scratch_database
from .syntax import Syntax, function_name
from .text import identifier
from .types import DataType

if TYPE_CHECKING:
    from .python_calls import PythonCalls

# By function: the pickled arguments of some calls, and their outcomes.
Probes = Mapping[str, Mapping[bytes, str]]


@dataclass(frozen=True)
class Declared:
    """The type of a parameter or a result."""

    kind: DataType
    is_optional: bool


@dataclass(frozen=True)
class PythonFunction:
    """`digest` returns what identifies its code. A null for a parameter that is not optional gives null."""

    name: str
    call: Callable[..., Any]
    parameters: tuple[Declared, ...]
    result: Declared
    digest: Callable[[], str]
    # The packages whose upgrades do not change its results.
    unpinned: tuple[str, ...] = ()


def register_functions(database: Database, functions: Sequence[PythonFunction]) -> PythonCalls | None:
    """Lets the database call the functions. None if there are none."""
    if not functions:
        return None
    from .python_calls import PythonCalls

    return PythonCalls(database, functions)


def check_names(database: Database, functions: Sequence[PythonFunction]) -> None:
    """Raises SqlError if a function would replace one of DuckDB's, on which the generated statements rely."""
    for function in functions:
        if not _is_free(database, function.name):
            raise SqlError(f'SQL already has a function or keyword named {function.name}. Rename the Python function.')


def check_function_names(functions: Sequence[PythonFunction]) -> None:
    """`check_names`, for a caller that has no database."""
    with scratch_database() as database:
        check_names(database, functions)


def _is_free(database: Database, name: str) -> bool:
    """Whether `name(1)` is parsed as a call of that function, which DuckDB's catalog lacks."""
    try:
        call = Syntax(database).expression(f'{name}(1)')
    except SqlError:
        return False
    if function_name(call) != name.lower():
        return False
    try:
        database.describe(f'SELECT {identifier(name)}(1)')
    except SqlError:
        return False
    except DuckError as error:
        return str(error).startswith('Catalog Error')
    return False
