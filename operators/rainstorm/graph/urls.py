"""The URLs whose address an edit may change. The engine asks their servers whether the data is still the same."""

from __future__ import annotations

import re

MOVABLE_SCHEMES = ('kafka://', 'postgres://', 'postgresql://')

_URL = re.compile(
    r"""
    \b(kafka|postgres)(?:ql)?://
    (?:[^\s'"\\?/]*/)+                    # the address
    ([^\s'"\\]*?)                         # the topic or table, in which a question mark is a wildcard
    (?:\?[a-z][\w.-]*=[^\s'"\\]*)?        # the options
    (?=[\s'"\\]|$)
    """,
    re.IGNORECASE | re.VERBOSE,
)


def without_addresses(text: str) -> str:
    """`text` with only the topic or table of each such URL.

    >>> without_addresses("FROM 'kafka://a:9092,b/sales?onGap=skip'")
    "FROM 'kafka://sales'"
    """
    return _URL.sub(r'\1://\2', text)
