"""Keeps the identity of a table whose URL gets other options or another address.

A quoted table is named by its URL, so `kafka://other/topic?onGap=skip` would be another table than
`kafka://host/topic`. The engine has judged both, so what was stored is read with the present names.
"""

from __future__ import annotations

from ..._traits import traits_of
from ...graph.urls import MOVABLE_SCHEMES, without_addresses

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from typing import Any


def with_present_urls(data: Any, stored: Collection[str], present: Collection[str]) -> Any:
    """JSON data that refers to the tables named `stored`, with the `present` name of each."""
    names: dict[str, str] = {}
    unmatched = [name for name in present if name not in stored]
    for key_of in (_address, _subject):
        for old in stored:
            matches = [name for name in unmatched if key_of(name) == key_of(old)]
            if matches and old not in present and old not in names:
                names.update({old: matches[0], f'late({old})': f'late({matches[0]})'})
                unmatched.remove(matches[0])
    return _renamed(data, names) if names else data


def _address(name: str) -> str:
    """The parameters of a download may choose its data."""
    address, _, options = name.partition('?')
    is_download = traits_of(address).holds == 'requests' and 'listen=true' not in options.split('&')
    return address if '://' in address and not is_download else name


def _subject(name: str) -> str:
    """The topic or table of a URL, without its server."""
    return without_addresses(name) if name.lower().startswith(MOVABLE_SCHEMES) else name


def _renamed(data: Any, names: Mapping[str, str]) -> Any:
    if isinstance(data, dict):
        return {names.get(key, key): _renamed(value, names) for key, value in data.items()}
    if isinstance(data, list):
        return [_renamed(item, names) for item in data]
    return names.get(data, data) if isinstance(data, str) else data
