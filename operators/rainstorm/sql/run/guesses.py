"""What has been guessed about a table's types, and the exceptions by which a batch corrects a guess.

Types that the user has not declared are inferred from the table's first rows, the *sample*. Each later batch is read
with a `Guesses`. If it shows a guess to be wrong, as 2.5 does in a column of integers, it raises `NarrowTypes` or
`FirstValues`. The caller then plans the query with the new types, and tries the batch again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from ..._dataclass import dataclass, field
from ..duckdb.types import DataType
from ..read.conversion import Path
from ..read.given_types import NOT_GIVEN
from ..uses.column_uses import Uses
from ..uses.orders import OrderUses


class MixedPaths:
    """What the checks of batches have learned under one plan. A recovery may forget it."""

    def __init__(self) -> None:
        self.settled: set[Path] = set()  # these have values of several kinds, and keep their types
        self.documents: set[Path] = set()  # these have strings that hold JSON
        self.refused: set[Path] = set()  # these are text, and reject the rows that have an object or array
        self.ordered_texts: list[Path] | None = None  # those that `late_numbers.py` still watches

    def refuse(self, paths: Collection[Path]) -> None:
        self.refused.update(paths)
        self.documents.difference_update(paths)  # each suspect now needs the route that can reject rows


@dataclass(frozen=True)
class Guesses:
    """What has only been guessed about a table.

    Attributes:
        columns: The columns whose types may widen. A value that does not fit any other column is rejected.
        is_open: Whether a new field becomes a column. Otherwise it gets a warning.
        is_csv: Whether all values are text, from which numbers are recognized.
        empty: The columns and members that have had no value. True if a marker such as NA was read as text.
        tried: The types that a column has had. It never returns to one.
        are_commas_usual: Whether the file has semicolons or decimal commas. None unless the latter are to be detected.
        named: The columns with members that only the query has named (`read/empty_objects.py`).
        is_sampled: False if a first file has declared the types. Its decimals are exact, and never become doubles.
        casts_quoted: Whether JSON's "5" counts as 5, because a sink has typed columns, such as those of Parquet.
        as_written: The columns whose text can be restored from their values, because none was spelled like +7 or NA.
        given: The type of the Python values in the rows of the batch (`read/given_types.py`).
        accepts: Whether the query is valid if a column has another type.
        rejects_unusable: Whether a value that needs a type which the query does not accept is rejected.
        plain: Those of `columns` whose types were inferred from the spelling of their values (`read/plain_values.py`).
        typed_later: The guessed columns that were empty in the sample, or have widened since.
        uses: How the query uses the values at a path, given the type of their column (`uses/column_uses.py`).
        order: Likewise, how its results depend on their order.
        ordered: By path, the kind of the numbers or times that are known to be in text (`read/ordered_values.py`).
        word_counts: For each path that has mostly words in the sample, how many different ones.
        can_rebuild: Whether the job can read its input again.
        needing_text: The paths that were empty in the sample, and stay text because of the query.
        first_length: Stores the digits of the first number in a text path, and returns them ever after.
    """

    columns: Collection[str] = ()
    is_open: bool = False
    is_csv: bool = False
    empty: Mapping[str, bool] = field(default_factory=dict)
    tried: Mapping[str, Collection[str]] = field(default_factory=dict)
    are_commas_usual: bool | None = None
    named: Collection[str] = ()
    is_sampled: bool = True
    casts_quoted: bool = False
    as_written: Collection[str] = ()
    given: DataType = NOT_GIVEN
    accepts: Callable[[str, str], bool] = field(default=lambda column, kind: True)
    rejects_unusable: bool = False
    plain: Collection[str] = ()
    typed_later: Collection[str] = ()
    uses: Callable[[DataType, Path], Uses] = field(default=lambda column_type, path: Uses())
    order: Callable[[DataType, Path], OrderUses] = field(default=lambda column_type, path: OrderUses())
    ordered: Mapping[str, str] = field(default_factory=dict)
    word_counts: Mapping[str, int] = field(default_factory=dict)
    can_rebuild: bool = False
    needing_text: Collection[str] = ()
    first_length: Callable[[str, int], int] = field(default=lambda path, length: length)
    mixed: MixedPaths = field(default_factory=MixedPaths)


NO_GUESSES = Guesses()


class NarrowTypes(Exception):
    """A batch needs these types for some columns of its table. `problem` describes a value that shows it.

    A member that has had no value has the type 'null'. One of `COMMA_KINDS` may stand for a type,
    and so may `FEW_NUMBERS` (`late_numbers.py`).
    """

    def __init__(self, columns: dict[str, str], problem: str) -> None:
        super().__init__(problem)
        self.columns = columns
        self.problem = problem


class ObjectsInText(Exception):
    """A batch has objects or arrays at these paths, which were guessed to be text."""

    def __init__(self, paths: list[Path]) -> None:
        super().__init__(paths)
        self.paths = paths


@dataclass
class FirstValues(Exception):
    """A batch has something other than null at paths in `Guesses.empty`.

    Attributes:
        columns: The types that it needs, as in `NarrowTypes`.
        paths: For each of those columns, the paths that get a type.
        texts: The paths that have text, each with a value if that may mean a number or time.
        markers: The columns that have only markers of missing values.
    """

    columns: dict[str, str] = field(default_factory=dict)
    paths: dict[str, list[str]] = field(default_factory=dict)
    texts: dict[str, str] = field(default_factory=dict)
    markers: list[str] = field(default_factory=list)
