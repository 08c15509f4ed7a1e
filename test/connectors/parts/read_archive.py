"""Prints the rows that pyarrow and DuckDB read from a partitioned folder, in the order of `id`."""

import json
import sys

import duckdb
import pyarrow.dataset as ds

folder = sys.argv[1]
arrow = ds.dataset(folder, partitioning='hive').to_table().sort_by('id').to_pylist()
by_name = '--by-name' in sys.argv
relation = duckdb.sql(f"FROM read_parquet('{folder}/**', union_by_name = {by_name}) ORDER BY id")
rows = [dict(zip(relation.columns, row)) for row in relation.fetchall()]
print(json.dumps({'arrow': arrow, 'duckdb': rows}, default=str))
