"""boto3 as an independent S3 client: one JSON request per line of stdin, one JSON answer per line.

Its only argument is the endpoint of the test server.
"""

from __future__ import annotations

import base64
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import boto3
from botocore.config import Config

s3 = boto3.client(
    's3',
    endpoint_url=sys.argv[1],
    region_name='us-east-1',
    aws_access_key_id='test',
    aws_secret_access_key='test-secret',
    config=Config(proxies={}, request_checksum_calculation='when_required'),
)


def put(objects: dict[str, str], headers: dict[str, str]) -> None:
    def one(key: str) -> None:
        s3.put_object(Bucket='test', Key=key, Body=base64.b64decode(objects[key]), **headers)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(one, objects))


def get(prefix: str) -> list[tuple[str, str]]:
    pages = s3.get_paginator('list_objects_v2').paginate(Bucket='test', Prefix=prefix)
    keys = sorted(entry['Key'] for page in pages for entry in page.get('Contents', []))
    bodies = (s3.get_object(Bucket='test', Key=key)['Body'].read() for key in keys)
    return [(key, base64.b64encode(body).decode()) for key, body in zip(keys, bodies)]


def delete(key: str) -> None:
    s3.delete_object(Bucket='test', Key=key)


COMMANDS: dict[str, Any] = {'put': put, 'get': get, 'delete': delete}

for line in sys.stdin:
    name, *arguments = json.loads(line)
    print(json.dumps(COMMANDS[name](*arguments)), flush=True)
