"""Fills in the values that an update left out because it did not change them, as PostgreSQL does for large ones.

Each such row points to the previous version of its old key, in the batch or in the state. A round copies that
version's values, and then points to that version's predecessor, so a chain of N updates takes log N rounds.
"""

from __future__ import annotations

from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.text import columns, commas, hashed
from ..plan import Input

_IS_OPEN = 'len(unchanged) > 0'


def _refuse_unchanged(database: Database, spec: Input) -> None:
    (index,) = database.rows(f'SELECT min(unchanged[1])::BIGINT FROM changes WHERE {_IS_OPEN}')[0]
    raise SqlError(
        f'an update of {spec.name} omits the unchanged column {list(spec.columns)[index]}, which the hint PARTITION '
        'does not allow; remove the table from the hint, or have its source send whole rows, and pass --restart'
    )


def fill_unchanged(database: Database, spec: Input, known: str) -> dict[int, str]:
    """Completes the table `changes`, and returns the problem of each row that has no previous version."""
    old_key = [f'k{n}' for n in spec.key]
    key = [f'c{n}' for n in spec.key]
    names = columns(len(spec.columns))
    if not database.value(f'SELECT count(*) FROM changes WHERE {_IS_OPEN}'):
        return {}
    if not known:
        _refuse_unchanged(database, spec)
    position = f'c{len(names)}'
    everything = f'range({len(names)})'
    stored = (
        f'SELECT {commas("-row_number() OVER () AS id", names, "w > 0 AS is_put", "[]::BIGINT[]", key)} FROM '
        f'(FROM ({known}) QUALIFY {position} = max({position}) OVER (PARTITION BY {commas(key)}))'
    )
    staged = f'SELECT {commas("2 * n + is_put::BIGINT AS id", names, "is_put", "unchanged", old_key)} FROM changes'
    same_key = ' AND '.join(f'later.k{n} = earlier.c{n}' for n in spec.key)
    # A delete knows no value and has no predecessor. A move reads the version before its own delete.
    database.run(
        f'CREATE OR REPLACE TEMP TABLE wanted AS SELECT {hashed(old_key)} AS h FROM changes WHERE {_IS_OPEN};'
        f'CREATE OR REPLACE TEMP TABLE versions AS WITH everything AS MATERIALIZED ({staged} UNION ALL {stored}) '
        f'SELECT later.* REPLACE (CASE WHEN later.is_put THEN later.unchanged ELSE {everything} END AS unchanged), '
        'CASE WHEN later.is_put AND later.id > 0 THEN earlier.id END AS previous '
        f'FROM everything later ASOF LEFT JOIN everything earlier ON {same_key} AND later.id - 1 > earlier.id'
    )
    copied = commas(
        f'{c} = CASE WHEN {n} IN later.unchanged THEN earlier.{c} ELSE later.{c} END' for n, c in enumerate(names)
    )
    while database.run(
        f'UPDATE versions later SET {copied}, previous = earlier.previous, '
        'unchanged = list_intersect(later.unchanged, earlier.unchanged) '
        'FROM versions earlier WHERE later.previous = earlier.id AND len(later.unchanged) > 0'
    ):
        pass
    database.run(
        f'UPDATE changes SET {commas(f"{c} = versions.{c}" for c in [*names, "unchanged"])} FROM versions '
        'WHERE versions.id = 2 * n + 1 AND changes.is_put AND len(changes.unchanged) > 0'
    )
    missing = database.rows(f'SELECT n, unchanged[1]::BIGINT FROM changes WHERE {_IS_OPEN}')
    return {
        n: f'the update leaves {list(spec.columns)[index]} unchanged, but its row is not known' for n, index in missing
    }
