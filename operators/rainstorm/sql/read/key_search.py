"""Tests quickly whether JSON Lines spell a key in a new letter case.

A new spelling follows a known one up to a letter in the other case. So beside `"id"`, it has the *prefix* `"I` or
`"iD`. Most data lacks most capitals, which leaves few prefixes to look for. If more are left, or one occurs, a regular
expression in DuckDB looks for all in one pass.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from ..duckdb.errors import DuckError
from ..duckdb.libc import contains
from ..duckdb.scratch import scratch_database
from ..duckdb.text import literal
from .input_formats import Blocks

# More searches than these take longer than the regular expression.
_SEARCHES_MAX = 6
# Keeps a regular expression within DuckDB's limit on its size.
_ALTERNATIVES_MAX = 500


def may_have_new_spelling(blocks: Blocks, keys: Mapping[bytes, Collection[bytes]]) -> bool:
    """`keys` has the known spellings of each key, by its lower case. All have their quotes."""
    candidates = [(prefix, key) for key, known in keys.items() for prefix in _new_prefixes(known)]
    letters = {prefix[-1] for prefix, _ in candidates}
    present = {letter for block in blocks for letter in letters if letter in block}
    candidates = [(prefix, key) for prefix, key in candidates if prefix[-1] in present]
    if len(candidates) <= _SEARCHES_MAX:
        candidates = [(prefix, key) for prefix, key in candidates if any(contains(block, prefix) for block in blocks)]
    patterns = [b'%b(?i:%b)' % (re.escape(prefix[1:]), re.escape(key[len(prefix) :])) for prefix, key in candidates]
    return bool(patterns) and _may_match(blocks, patterns)


def _new_prefixes(spellings: Collection[bytes]) -> set[bytes]:
    known = {spelling[: end + 1] for spelling in spellings for end in range(len(spelling))}
    return {prefix[:-1] + prefix[-1:].swapcase() for prefix in known} - known if known else {b'"'}


def _may_match(blocks: Blocks, patterns: list[bytes]) -> bool:
    """Each pattern is a key without its opening quote."""
    tests = []
    for start in range(0, len(patterns), _ALTERNATIVES_MAX):
        pattern = rb'"(?:%b)\s*:' % b'|'.join(patterns[start : start + _ALTERNATIVES_MAX])
        tests.append(f'regexp_matches(content, {literal(pattern.decode())})')
    with scratch_database() as database:
        database.input.write(*blocks)
        query = f"SELECT '' FROM read_text({literal(database.input.path)}) WHERE {' OR '.join(tests)}"
        try:
            return bool(database.texts(query))
        except DuckError as error:
            if not error.is_about_data:
                raise
            return True  # DuckDB cannot search invalid UTF-8
