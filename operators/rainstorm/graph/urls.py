"""The URLs whose address an edit may change. The engine asks their servers whether the data is still the same."""

from __future__ import annotations

import re

from .._traits import traits_of_kind
from .._traits_table import KIND_OF_SCHEME

_MOVABLE = [scheme for scheme, kind in KIND_OF_SCHEME.items() if traits_of_kind(kind).has_identity]
MOVABLE_SCHEMES = tuple(f'{scheme}://' for scheme in _MOVABLE)

_URL = re.compile(
    rf"""
    \b({'|'.join(_MOVABLE)})://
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
    return _URL.sub(_without_address, text)


def _without_address(url: re.Match[str]) -> str:
    """Stored digests have the kind of the connector, in the letter case of the URL."""
    scheme, subject = url.groups()
    kind = KIND_OF_SCHEME[scheme.lower()]
    return f'{scheme[: len(kind)]}://{subject}'
