"""Keeps every change of a keyed table until the next flush, for the rules to which their net effect is not enough."""

from __future__ import annotations

from ..duckdb.text import columns, commas, consolidated, parameter, union_all, with_keys_of
from ..plan import COMMIT
from .builder import Builder, Store
from .relation import Relation, Term
from .stamps import Stamped, stamp

# Later than any position or commit.
_END = f'{(1 << 63) - 1}::BIGINT'


class History:
    """The store has each change with its position and commit. `run/history.py` adds truncations, with the weight 0."""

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
        """The changes of a batch. A rejected row has values that could fail an expression."""
        spec = self._spec
        table = self._table
        values = []
        for position, name in enumerate(self._names):
            values.append(name if position in spec.key else f'CASE WHEN is_put THEN {name} END AS {name}')
        values.append(f'{parameter(f"position{table}")} + 2 * n + is_put::BIGINT AS {self._position}')
        values.append(f'{COMMIT if spec.has_commits else "0::BIGINT"} AS {self._commit}')
        weight = '(CASE WHEN is_put THEN 1 ELSE -1 END)::BIGINT AS w'
        query = f'SELECT {commas(values, weight)} FROM {parameter(f"batch{table}")}'
        return Relation((Term(query, frozenset(), table),), (*spec.columns, '', 'commit'), True)

    def touched(self, current: Store) -> str:
        """The rows that the changed keys had at the previous flush."""
        return consolidated(with_keys_of(current.old, self._new), self._names, self._variants)

    @property
    def by_commit(self) -> str:
        """The changes with their `place` and `valid_from`. A new copy has a commit only in its truncation."""
        since = f'max({self._commit}) OVER (ORDER BY {self._position}) AS valid_from'
        return f'SELECT {commas(self._names, f"{self._position} AS place", since, "w")} FROM ({self._new})'

    @property
    def first_truncation(self) -> str:
        """The commit of the first truncation, or one that is later than any."""
        return f'(SELECT coalesce(min({self._commit}), {_END}) FROM ({self._new}) WHERE w = 0)'

    def versions(self, changes: str) -> str:
        """The rows of the CTE `touched` and of `changes`, each `valid_until` its key's next change or a truncation."""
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
        shape = Term('SELECT 0::BIGINT AS c0, 0::BIGINT AS c1, 1::BIGINT AS w', frozenset())
        rises = builder.store(Relation((shape,), ('', ''), True), dead='true')
        self._spec.rises = rises.name
        query = self._stamped_query(current, rises)
        store = builder.store(Relation((Term(query, frozenset({self._spec.history})),), rows.labels, True), dead='true')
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
