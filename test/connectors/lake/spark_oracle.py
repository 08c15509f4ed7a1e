"""Spark's part of `soak.py`. It shares no code with the writers of the tables in the folder `lake`.

It prints a line of JSON rows for each table of the soak, and then for two tables from which it has deleted rows itself.
"""

import os
import sqlite3

from pyspark.sql import DataFrame, SparkSession

SETTINGS = {
    'spark.driver.extraJavaOptions': '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC',
    'spark.ui.enabled': 'false',
    'spark.ui.showConsoleProgress': 'false',
    'spark.sql.shuffle.partitions': '1',
    'spark.databricks.delta.snapshotPartitions': '1',
    'spark.sql.extensions': 'io.delta.sql.DeltaSparkSessionExtension',
    'spark.sql.catalog.spark_catalog': 'org.apache.spark.sql.delta.catalog.DeltaCatalog',
    'spark.sql.catalog.lake': 'org.apache.iceberg.spark.SparkCatalog',
    'spark.sql.catalog.lake.type': 'hadoop',
    'spark.sql.catalog.lake.warehouse': os.path.abspath('lake'),
    # It reads a table by the path of its metadata file.
    'spark.sql.catalog.default_iceberg': 'org.apache.iceberg.spark.SparkCatalog',
    'spark.sql.catalog.default_iceberg.type': 'hadoop',
    'spark.sql.catalog.default_iceberg.warehouse': os.path.abspath('lake'),
}


def show(rows: DataFrame) -> None:
    print(f'[{",".join(rows.toJSON().collect())}]', flush=True)


os.environ['SPARK_LOCAL_IP'] = '127.0.0.1'
spark = SparkSession.builder.master('local[1]').config(map=SETTINGS).getOrCreate()
metadata = dict(sqlite3.connect('lake/catalog.db').execute('SELECT table_name, metadata_location FROM iceberg_tables'))
iceberg = {name: spark.read.format('iceberg').load(path) for name, path in metadata.items()}
delta = {name: f'delta.`{os.path.abspath("lake/delta")}/{name}`' for name in metadata}
for rows in iceberg['events'], iceberg['totals'], spark.table(delta['events']), spark.table(delta['totals']):
    show(rows)

copy = iceberg['events'].writeTo('lake.spark.events').tableProperty('write.delete.mode', 'merge-on-read')
copy.tableProperty('write.avro.compression-codec', 'snappy').create()
spark.sql(f"ALTER TABLE {delta['events']} SET TBLPROPERTIES ('delta.enableDeletionVectors' = true)")
for table in 'lake.spark.events', delta['events']:
    spark.sql(f'DELETE FROM {table} WHERE id % 3 = 0')
    show(spark.table(table))
