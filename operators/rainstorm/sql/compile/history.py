"""Keeps every change of a keyed table until the next flush.

If a price goes from 1 to 2 to 3 between two flushes, most rules only see that 3 has replaced 1. Two need each *version*
of the row, with the span in which it was valid: a lookup as of a commit (`commits.py`), and the test whether a change
came too late for its window (`stamps.py`).
"""

from __future__ import annotations

from ..duckdb.text import columns, commas, consolidated, parameter, union_all, with_keys_of
from ..plan import COMMIT
from .builder import Builder, Store
from .relation import Relation, Term
from .stamps import Stamped, stamp

# Later than any position or commit.
_END = f'{(1 << 63) - 1}::BIGINT'


class History:
    """Queries over the store of one input's changes, which is added on first use.

    Each change has its position in the input and its commit. Its weight is 1 for an upsert and -1 for a delete.
    `run/history.py` adds truncations, with the weight 0.
    """

    def __init__(self, builder: Builder, table: int) -> None:
        spec = builder.inputs[table]
        self._builder = builder
        self._table = table
        self._spec = spec
        self._names = columns(len(spec.columns))
        self._position, self._commit = columns(2, len(spec.columns))
        if not spec.history:
            spec.history = builder.store(self._changes(), [f'c{n}' for n in spec.key], dead='true').name
            builder.scratch.append(spec.history)
        self._new = Store(spec.history, lambda rows: rows).new
        self._variants = builder.variants(self._changes().pick(range(len(spec.columns))))

    def _changes(self) -> Relation:
        """The changes of a batch. A delete keeps only its key, because it may be a rejected row with bad values."""
        spec = self._spec
        table = self._table
        values = []
        for position, name in enumerate(self._names):
            values.append(name if position in spec.key else f'CASE WHEN is_put THEN {name} END AS {name}')
        # The change n has two positions, so that the delete of an update comes before its insert.
        batch_start = parameter(f'position{table}')
        values.append(f'{batch_start} + 2 * n + is_put::BIGINT AS {self._position}')
        commit = COMMIT if spec.has_commits else '0::BIGINT'
        values.append(f'{commit} AS {self._commit}')
        weight = '(CASE WHEN is_put THEN 1 ELSE -1 END)::BIGINT AS w'
        query = f'SELECT {commas(values, weight)} FROM {parameter(f"batch{table}")}'
        return Relation((Term(query, frozenset(), table),), (*spec.columns, '', 'commit'), append_only=True)

    def touched(self, current: Store) -> str:
        """The rows that the changed keys had at the previous flush."""
        return consolidated(with_keys_of(current.old, self._new), self._names, self._variants)

    @property
    def by_commit(self) -> str:
        """The changes, with their position as `place` and their commit as `valid_from`.

        When a table is copied again, its rows have no commit, and take that of the truncation before them.
        """
        since = f'max({self._commit}) OVER (ORDER BY {self._position}) AS valid_from'
        return f'SELECT {commas(self._names, f"{self._position} AS place", since, "w")} FROM ({self._new})'

    @property
    def first_truncation(self) -> str:
        """The commit of the first truncation, or one that is later than any."""
        return f'(SELECT coalesce(min({self._commit}), {_END}) FROM ({self._new}) WHERE w = 0)'

    def versions(self, changes: str) -> str:
        """Each version of the changed rows, with `valid_until`: the next change of its key, or the next truncation.

        `changes` has the columns of `by_commit`. The caller defines the CTE `touched`, whose rows come before all.
        """
        events = union_all([changes, f'SELECT {commas(self._names, "-1", "-1", "w")} FROM touched'])
        key = commas(f'c{n}' for n in self._spec.key)
        replaced = f'lead(valid_from, 1, {_END}) OVER (PARTITION BY {key} ORDER BY place)'
        truncated = 'min(CASE WHEN w = 0 THEN valid_from END) OVER (ORDER BY place DESC)'
        return f'SELECT *, least({replaced}, {truncated}) AS valid_until FROM ({events}) QUALIFY w > 0'

    def stamp_changes(self, rows: Relation) -> None:
        """Stores the changes of the table's `rows` with their watermarks (`stamps.py`).

        A store M has each position at which the watermark has risen. A change counts from the start of its transaction,
        or else from its own position.

            stamped = net(versions, at M(valid_from) - versions, at M(valid_until))
        """
        builder = self._builder
        (term,) = rows.terms
        current = Store(min(term.causes), lambda rows: rows)
        # This term only gives M its columns. The running query fills it.
        shape = Term('SELECT 0::BIGINT AS c0, 0::BIGINT AS c1, 1::BIGINT AS w', frozenset())
        rises = builder.store(Relation((shape,), ('', ''), append_only=True), dead='true')
        self._spec.rises = rises.name
        stamped = Term(self._stamped_query(current, rises), frozenset({self._spec.history}))
        store = builder.store(Relation((stamped,), rows.labels, append_only=True), dead='true')
        builder.scratch += [rises.name, store.name]
        builder.stamps.add(term, Stamped(self._table, store.new, store.name))

    def _stamped_query(self, current: Store, rises: Store) -> str:
        names = self._names
        start = 'min(place) OVER (PARTITION BY valid_from)' if self._spec.has_commits else 'place'
        changes = f'SELECT * REPLACE ({start} AS valid_from) FROM ({self.by_commit})'
        # A truncation ends all earlier rows, and not only those of the changed keys.
        truncated = f'{parameter(f"cut{self._table}")} >= 0'
        all_old = consolidated(f'{current.old} AND {truncated}', names, self._variants)
        touched = union_all([f'FROM ({all_old})', f'FROM ({self.touched(current)}) WHERE NOT {truncated}'])
        # Each version is an insert at its start and a delete at its end.
        bounds = commas(names, 'unnest([valid_from, valid_until]) AS place', 'unnest([1, -1]) AS w')
        marks = f'SELECT c0 AS since, max(c1) OVER (ORDER BY c0) AS watermark FROM ({rises.new})'
        marked = (
            f'SELECT {commas(names, "watermark", "w")} FROM (SELECT {bounds} FROM ({self.versions(changes)})) '
            f'ASOF LEFT JOIN ({marks}) ON place >= since WHERE place >= 0 AND place < {_END}'
        )
        net = consolidated(marked, [*names, 'watermark'], self._variants)
        return f'WITH touched AS ({touched}) SELECT {commas(names, stamp("watermark", "w"))} FROM ({net})'
