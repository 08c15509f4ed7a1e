"""An expression with its meaning, and what a translation finds out about the columns behind it."""

from __future__ import annotations

from collections.abc import Iterable

from ..._dataclass import dataclass, field, replace
from ..duckdb.syntax import Tree
from ..meaning import Meaning
from .trees import literal_of

# A table and one of its columns.
Origin = tuple[str, str]
SORTS = 'sorts'
COMPARES = 'compares'
_SORTING_AS_TEXT = ('bit', 'varbit', 'macaddr', 'macaddr8')


@dataclass(frozen=True)
class Value:
    """`origins` are the columns from which it has its meaning."""

    tree: Tree
    meaning: Meaning | None = None
    origins: frozenset[Origin] = frozenset()

    @property
    def kind(self) -> str:
        return '' if self.meaning is None else self.meaning.kind

    @property
    def depth(self) -> int:
        return 0 if self.meaning is None else self.meaning.depth

    @property
    def is_null(self) -> bool:
        return literal_of(self.tree)[0] == 'NULL_LITERAL'

    @property
    def is_untyped(self) -> bool:
        """Whether PostgreSQL gives it the type of the other operands."""
        return self.is_null or literal_of(self.tree)[0] == 'STRING'

    def of(self, tree: Tree, depth: int = 0) -> Value:
        """Another expression with this meaning, in `depth` more lists."""
        meaning = self.meaning and replace(self.meaning, depth=max(0, self.meaning.depth + depth))
        return Value(tree, meaning, self.origins)


def origins_of(values: Iterable[Value]) -> frozenset[Origin]:
    origins: set[Origin] = set()
    for value in values:
        origins |= value.origins
    return frozenset(origins)


def trees_of(values: Iterable[Value]) -> list[Tree]:
    return [value.tree for value in values]


def meanings_of(values: Iterable[Value]) -> list[Meaning]:
    """Leaves out the values that have none."""
    return [value.meaning for value in values if value.meaning is not None]


@dataclass
class Findings:
    """What a query does with its columns.

    Attributes:
        is_rewritten: Whether it needs its translation.
        limited: The columns whose values must fit the type of their arithmetic, or the labels of their enum.
        differences: For each column, the first operation that has DuckDB's meaning instead of PostgreSQL's, and the
            cause. Text sorts by its bytes, for example.
        misreadings: Likewise, one that ignores what the type is for, such as the order of an enum.
    """

    is_rewritten: bool = False
    limited: set[Origin] = field(default_factory=set)
    differences: dict[Origin, tuple[str, str]] = field(default_factory=dict)
    misreadings: dict[Origin, tuple[str, str]] = field(default_factory=dict)

    def differs(self, value: Value, operation: str) -> None:
        meaning = value.meaning
        assert meaning is not None
        is_collated = meaning.collation and (operation == SORTS or meaning.kind != 'citext')
        cause = f'the collation {meaning.collation}' if is_collated else f'the type {meaning.type}'
        found = self.misreadings if _is_misread(meaning, operation) else self.differences
        for origin in sorted(value.origins):
            found.setdefault(origin, (operation, cause))


def _is_misread(meaning: Meaning, operation: str) -> bool:
    if operation == SORTS:
        return bool(meaning.labels) or (meaning.kind == 'other' and meaning.type not in _SORTING_AS_TEXT)
    is_text = bool(meaning.collation) or meaning.type == 'citext'
    ignores_spelling = meaning.kind == 'citext' or (meaning.is_inexact and is_text)
    return operation == COMPARES and ignores_spelling
