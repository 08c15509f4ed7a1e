"""Reads and writes the values of PostgreSQL that a JSON parser would take for others.

Such a value stands between two tabs, which any other reader skips (`postgres/source/json-encoder.ts`). It is JSON's
null, JSON with a number that a double spells in another way, or an array that a list cannot express.
So does a list, map or struct that holds JSON's null, and a tab follows each such null in it.
A space precedes an array of JSON that has bounds or several dimensions, and another one if it has only bounds.
Queries and Parquet sources mark JSON's null too (`results.py`, `parquet/json-nulls.ts`).
"""

from __future__ import annotations

import json
import re

from ..duckdb.errors import SqlError
from ..plan import Input
from .input_formats import Blocks
from .long_numbers import INNER_NULL, VERBATIM
from .type_names import sql_type


def read_marks(spec: Input, blocks: Blocks, keeps_arrays: bool = False) -> Blocks:
    """JSON Lines in which a marked JSON value is a string for `verbatim_json`.

    With `keeps_arrays`, the results go where the bounds and dimensions of a copied array would matter.

    Raises:
        SqlError: The result may depend on bounds or dimensions that the list of an array lacks.
    """
    names = [name for name, meaning in spec.meanings.items() if meaning.is_marked]
    labels = {json.dumps(name, ensure_ascii=False).encode(): name for name in names}
    if not labels:
        return blocks

    def read(found: re.Match[bytes]) -> bytes:
        name = labels[found[1]]
        text = found[2].decode()
        if spec.meanings[name].depth and (text.startswith(' ') or '\t' not in text):
            _check_array(spec, name, text, keeps_arrays)
        if spec.columns[name] == 'json':
            text = json.dumps(VERBATIM + text.replace('\t', ''), ensure_ascii=False)
        else:
            text = text.replace('null\t', INNER_NULL if _has_typed_nulls(spec, name, text) else 'null')
        return b'%b:%b' % (found[1], text.encode())

    pattern = re.compile(rb'(%b): ?\t( *null *|[^\t\n]*(?:(?<=null)\t[^\t\n]*)*)\t' % b'|'.join(map(re.escape, labels)))
    return [pattern.sub(read, block) if b'\t' in block else block for block in blocks]


def _has_typed_nulls(spec: Input, name: str, text: str) -> bool:
    """False if a further dimension is read as part of a JSON value, in which a null needs no mark."""
    return not text.startswith(' [') or spec.columns[name] != 'list<json>'


def _check_array(spec: Input, name: str, text: str, keeps_arrays: bool) -> None:
    meaning = spec.meanings[name]
    kind = sql_type(spec.columns[name])
    is_needed = meaning.needs_bounds or (meaning.is_copied and keeps_arrays)
    if not text.removeprefix(' ').startswith('[' * (meaning.depth + 1)):
        problem = f'bounds of its own; to read it as a list that begins at 1, declare the column as {kind}'
    else:
        problem = f'several dimensions; declare the column as JSON, or as {kind}[] if all its arrays have two'
        is_needed = is_needed or meaning.is_iterated or meaning.kind != 'json'
    if is_needed:
        shown = text.strip().replace('\t', '')[:80]
        raise SqlError(
            f'{name} of {spec.name} has the array {shown}, which has {problem}, and start over with --restart'
        )
