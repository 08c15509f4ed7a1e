"""Finds the keys of a UNION ALL whose parts are distinguished by constants.

    SELECT 'in' AS kind, k, sum(v) FROM t GROUP BY k UNION ALL SELECT 'out', k, sum(v) FROM u GROUP BY k

`k` is unique within each part, and the constant `kind`, a *tag*, shows which part a row is from. So (kind, k) is a key.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import combinations

from ..duckdb.syntax import Tree
from ..duckdb.types import INTEGERS
from .builder import Builder
from .relation import Relation, smallest_keys

# Values of these types are equal only if their text is.
_TAG_TYPES = frozenset({'VARCHAR', 'BOOLEAN', 'DATE', *INTEGERS})
# Each pair of parts is compared, so the work is quadratic.
PARTS_MAX = 100


def tagged_keys(builder: Builder, parts: Sequence[Relation]) -> tuple[frozenset[int], ...]:
    """Each key has the positions of some tags, and of a key of each part. `parts` have equal types."""
    if len(parts) > PARTS_MAX or not all(part.keys for part in parts):
        return ()
    values = _tag_values(builder, parts)
    if not values:
        return ()

    def identify_part(tags: Sequence[int]) -> bool:
        for first, second in combinations(range(len(parts)), 2):
            if not any(values[tag][first].isdisjoint(values[tag][second]) for tag in tags):
                return False
        return True

    # Each single tag that suffices gives a key. Failing that, all tags together may.
    choices = [[tag] for tag in values if identify_part([tag])]
    if not choices and identify_part(list(values)):
        choices = [list(values)]
    own_keys = frozenset[int]().union(*(part.keys[0] for part in parts))
    return smallest_keys(own_keys.union(tags) for tags in choices)


def _tag_values(builder: Builder, parts: Sequence[Relation]) -> dict[int, list[set[str | None]]]:
    """For each column that can be a tag, the values that it has in each part."""
    constant_columns = list(parts[0].constants)
    for part in parts[1:]:
        constant_columns = [column for column in constant_columns if column in part.constants]
    if not constant_columns:
        return {}
    types = builder.expression_types(parts[0], parts[0].columns)
    values = {}
    for column in constant_columns:
        if types[column] in _TAG_TYPES:
            values[column] = [_values(builder, part.constants[column]) for part in parts]
    return values


def _values(builder: Builder, constants: Sequence[Tree]) -> set[str | None]:
    """The constants as text. One whose cast fails becomes None, which is harmless because no row can have it."""
    return {builder.syntax.evaluate(f'try({builder.syntax.text(constant)})') for constant in constants}
