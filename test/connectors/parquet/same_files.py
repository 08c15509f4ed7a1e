"""Prints, as JSON, in what the Parquet files of each pair differ for DuckDB, PyArrow and Polars."""

import json
import sys

import duckdb
import polars
import pyarrow.parquet


def texts(table: object) -> list[tuple[str]]:
    """Text tells -0.0 from 0.0, and makes NaN equal to itself."""
    return duckdb.from_arrow(table).select('COLUMNS(*)::VARCHAR').fetchall()


def rows_at_bounds(path: str, rows: pyarrow.Table) -> list[int]:
    """Wrong statistics would make DuckDB skip the rows with the least or greatest value."""
    table, counts = duckdb.from_arrow(rows), []
    flat = {name: kind for name, kind in zip(table.columns, table.types) if kind.id not in ('list', 'struct')}
    if not flat:
        return []
    extremes = ', '.join(f'[min("{name}")::VARCHAR, max("{name}")::VARCHAR]' for name in flat)
    for (name, kind), bounds in zip(flat.items(), table.aggregate(extremes).fetchall()[0]):
        query = f"""SELECT count(*) FROM '{path}' WHERE "{name}" = ?::{kind}"""
        for bound in bounds:
            counts += duckdb.execute(query, [bound]).fetchall()[0]
    return counts


def readings(path: str) -> dict[str, object]:
    rows = pyarrow.parquet.read_table(path)
    return {
        'schema': duckdb.sql(f"SELECT * EXCLUDE (file_name) FROM parquet_schema('{path}')").fetchall(),
        'metadata': pyarrow.parquet.read_metadata(path).metadata,
        'DuckDB': duckdb.sql(f"SELECT COLUMNS(*)::VARCHAR FROM '{path}'").fetchall(),
        'PyArrow': texts(rows),
        'Polars': texts(polars.read_parquet(path).to_arrow()),
        'bounds': rows_at_bounds(path, rows),
    }


duckdb.execute('SET threads = 1')
differences = []
for first, second in zip(sys.argv[1::2], sys.argv[2::2]):
    expected, found = readings(first), readings(second)
    differences += [f'{second}: {name}' for name in expected if expected[name] != found[name]]
print(json.dumps(differences))
