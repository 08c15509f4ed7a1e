"""Prints each row of the archive at BUCKET/FOLDER as a JSON array. PyArrow reads it, as the manual advises."""

import json
import os
import sys

import pyarrow as pa
from pyarrow import dataset, fs

store = fs.S3FileSystem(
    endpoint_override=os.environ['AWS_ENDPOINT_URL_S3'],
    access_key=os.environ['AWS_ACCESS_KEY_ID'],
    secret_key=os.environ['AWS_SECRET_ACCESS_KEY'],
    region=os.environ['AWS_REGION'],
)
for batch in dataset.dataset(sys.argv[1], filesystem=store, partitioning='hive').to_batches():
    columns = [
        batch['id'],
        batch['ts'].cast(pa.timestamp('ms', 'UTC')).cast(pa.int64()),
        *(batch[name] for name in ('visitor', 'kind', 'cents', 'agent', 'build')),
        batch['props'].field('load'),
        *(batch[name] for name in ('sdk', 'plan', 'version')),
        batch['day'].cast(pa.date32()).cast(pa.int32()),
    ]
    for row in zip(*(column.to_pylist() for column in columns)):
        print(json.dumps(row))
