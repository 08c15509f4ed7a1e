"""What `choose` is asked about a later batch of a table, and what it answers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from ..._dataclass import dataclass, field
from ...formats.data_types import parse_type
from ..duckdb.errors import SqlError
from ..duckdb.types import DataType
from ..plan import Input
from ..read.conversion import Path
from ..read.empty_columns import with_nulls
from ..read.given_types import NOT_GIVEN
from ..read.members import column_of_path
from ..read.ordered_values import CODES, LEADING_ZERO, NUMBERS, is_version, ordered_kind
from .column_types import Candidate, TableTypes
from .profiles import FILLED, MARKER, UNKNOWN, Profile, Profiles

if TYPE_CHECKING:
    from ..uses.column_uses import TableUses
    from .choose.accepts import AcceptsChanges


class Abilities(NamedTuple):
    """What a job can do about a value that does not fit."""

    is_followed: bool = False
    can_rebuild: bool = False  # it can read its input again
    has_sent: bool = False  # it has sent results
    never_rebuilds: bool = False  # some of them cannot be replaced, or its input cannot be read again
    can_add_fields: bool = False
    can_forget_rows: bool = True  # False without a key, because a later delete could not tell that its row was rejected


@dataclass(frozen=True)
class RunningTable:
    """A table of a running query. With the defaults, all its types are fixed.

    Attributes:
        guessed: The columns whose types may change now. A value that does not fit any other column is rejected.
        profiles: What the sample and the earlier batches have shown.
        given: The type of the Python values in the batch (`read/given_types.py`).
    """

    spec: Input
    types: TableTypes = field(default_factory=TableTypes)
    guessed: Collection[str] = ()
    profiles: Profiles = field(default_factory=dict)
    abilities: Abilities = field(default_factory=Abilities)
    given: DataType = NOT_GIVEN
    judge: AcceptsChanges | None = None

    @property
    def query(self) -> AcceptsChanges:
        assert self.judge is not None
        return self.judge

    @property
    def uses(self) -> TableUses:
        return self.query.table.uses

    @property
    def rejects_unusable(self) -> bool:
        """Whether a value that needs a type which the query does not accept is rejected. Otherwise the job fails."""
        return self.abilities.is_followed and self.types.is_sampled

    @cached_property
    def plain(self) -> frozenset[str]:
        """The columns whose values are checked for their spelling."""
        python_values = self.given[1] if self.given[0] == 'struct' else ()
        plain = self.types.plain if self.types.is_sampled else ()
        return frozenset(plain).intersection(self.guessed).difference(python_values)

    @cached_property
    def empty(self) -> dict[str, bool]:
        """The paths that have had no value, each with whether it has had a marker such as NA."""
        keys = (key for key in self.types.empty if column_of_path(key) in self.guessed)
        return {key: self.has(key, MARKER) for key in keys if not self.has(key, FILLED)}

    def has(self, key: str, kind: str) -> bool:
        return kind in self.profiles.get(key, UNKNOWN).kinds

    def type_of(self, name: str) -> DataType:
        return parse_type(self.spec.columns[name])

    def known_type(self, name: str) -> DataType:
        """The type of a column, with 'null' for each member that has had no value yet."""
        return with_nulls(self.type_of(name), name, self.empty)

    def has_codes(self, name: str, misfits: Iterable[str]) -> bool:
        """Whether a sample with these values would have shown that the numbers of their column are codes."""
        dialect = self.types.dialect
        are_codes = (is_version(text) or (dialect.is_csv and LEADING_ZERO.match(text)) for text in misfits)
        has_numbers = ordered_kind(self.type_of(name), dialect.is_csv) == NUMBERS
        return has_numbers and not dialect.is_sqlite and any(are_codes)

    def accepts(self, name: str, kind: str, misfits: Iterable[str] = ()) -> bool:
        if kind == 'string' and self.abilities.can_rebuild and self.has_codes(name, misfits):
            return self.query.accepts(Candidate(name, kind, path=name, order=CODES))
        return self.query.accepts(Candidate(name, kind))

    def try_together(self, types: Iterable[tuple[str, str]]) -> None:
        """Call this before asking `accepts` about these columns and types. It changes no answer."""
        if changes := [Candidate(name, kind) for name, kind in types]:
            self.query.try_together(changes)

    def is_ruled_out(self, name: str, kind: str) -> bool:
        """A column never returns to a type. Naming it as the event time declares that it is not text."""
        time = self.spec.computed_time.column if self.spec.computed_time else self.spec.time
        is_event_time = list(self.spec.columns).index(name) == time
        return self.types.has_had(name, kind) or (kind == 'string' and is_event_time)


@dataclass
class Choice:
    """What follows from the values of a batch.

    Attributes:
        changes: The candidates that the table should take. `transition` decides whether it can.
        cause, paths: The kind of value that asks for them, and where it is.
        problem: The error message for such a value.
        learned: What the job must remember if it continues.
        rejected: The problem of each row that is left out.
        notes: By topic.
        unread_fields: The new fields that the results will lack.
        refusal: No type gives correct results.
    """

    changes: list[Candidate] = field(default_factory=list)
    cause: str = ''
    paths: list[str] = field(default_factory=list)
    problem: str = ''
    learned: dict[str, Profile] = field(default_factory=dict)
    rejected: dict[int, str] = field(default_factory=dict)
    notes: dict[str, str] = field(default_factory=dict)
    unread_fields: Sequence[Path] = ()
    refusal: SqlError | None = None
