"""Prints, for each folder, the rows that DuckDB reads from all of its parts, or its error."""

import json
import sys

import duckdb


def rows_of(folder):
    query = f"SELECT to_json(part) FROM read_parquet('{folder}/*', union_by_name = true) AS part ORDER BY id"
    try:
        return [json.loads(row) for (row,) in duckdb.sql(query).fetchall()]
    except duckdb.Error as error:
        return [str(error)]


duckdb.sql("SET threads = 1; SET TimeZone = 'UTC'")
print(json.dumps([rows_of(folder) for folder in sys.argv[1:]]))
