"""Reads and writes the values of PostgreSQL that a JSON parser would take for others.

Such a value stands between two tabs, which any other reader skips (`postgres/source/json-encoder.ts`). It is JSON's
null, JSON with a number that a double spells in another way, or an array that a list cannot express.
So does a list, map or struct that holds JSON's null, and a tab follows each such null in it.
Queries and Parquet sources mark JSON's null too (`results.py`, `parquet/json-nulls.ts`).
"""

from __future__ import annotations

import json
import re

from ..._warnings import warn
from ..duckdb.errors import SqlError
from ..plan import Input
from .inference import sql_type
from .input_formats import Blocks
from .long_numbers import INNER_NULL, VERBATIM


def read_marks(spec: Input, blocks: Blocks) -> Blocks:
    """JSON Lines in which a marked JSON value is a string for `verbatim_json`.

    Raises:
        SqlError: An array that the query reads has more dimensions than its type.
    """
    names = [name for name, one in spec.meanings.items() if one.is_marked]
    labels = {json.dumps(name, ensure_ascii=False).encode(): name for name in names}
    if not labels:
        return blocks

    def read(found: re.Match[bytes]) -> bytes:
        name, text = labels[found[1]], found[2].decode()
        if spec.columns[name] == 'json':
            text = json.dumps(VERBATIM + text.replace('\t', ''), ensure_ascii=False)
        elif '\t' in text:
            text = text.replace('null\t', INNER_NULL)
        elif spec.meanings[name].depth:
            _check_array(spec, name, text)
        return b'%b:%b' % (found[1], text.encode())

    pattern = re.compile(rb'(%b): ?\t( *null *|[^\t\n]*(?:(?<=null)\t[^\t\n]*)*)\t' % b'|'.join(map(re.escape, labels)))
    return [pattern.sub(read, one) if b'\t' in one else one for one in blocks]


def _check_array(spec: Input, name: str, text: str) -> None:
    meaning, column = spec.meanings[name], f'{name} of {spec.name}'
    if meaning.kind != 'json' and text.startswith('[' * (meaning.depth + 1)):
        raise SqlError(
            f'{column} has the array {text[:80]}, which has several dimensions; declare the column as JSON, or as '
            f'{sql_type(spec.columns[name])}[] if all its arrays have two, and start over with --restart'
        )
    lost = 'bounds, dimensions or JSON nulls that a list lacks' if meaning.kind == 'json' else 'bounds of its own'
    warn(
        f'array {column}',
        f'{column} has an array with {lost}, and the query reads it as a list that begins at 1, so the result may '
        f"differ from PostgreSQL's. To accept that, declare the column as {sql_type(spec.columns[name])}.",
    )
