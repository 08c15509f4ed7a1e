"""Reads files with the Python package's own reader, for `both-readers.ts`.

Stdin is a JSON list of {content (base64), options}. Stdout has a list with
{records} or {error} for each of them.
"""
import base64
import io
import json
import sys

import rainstorm
from rainstorm import _files
from rainstorm._encoding import Unreadable


def as_object(row, width):
    """A row is a tuple, so it keeps empty fields beyond the last column for their positions; JSON has no need to."""
    return {name: row[name] for place, name in enumerate(row.keys()) if place < width or row[name]}


def read(case):
    file = io.BytesIO(base64.b64decode(case['content']))
    try:
        form = rainstorm.csv(**case['options'])._node.form
        reader = form.reader('in.csv')
        form.reader = lambda source: reader
        pieces = _files.pieces_of(file, 'in.csv', form)
        return {'records': [as_object(row, len(reader.names)) for piece in pieces for row in piece.records]}
    except Unreadable as error:
        return {'error': str(error)}


print(json.dumps([read(case) for case in json.load(sys.stdin)]))
