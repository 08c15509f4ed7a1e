"""Identifies the rules of time zones in the loaded library, which any version of DuckDB may change.

The *digest* of a zone covers each change of its offset from 1970 to 2050, to the second. DuckDB does not list those
changes, so they are found by bisection between samples. Never edit that search, because stored plans have its digests.
"""

from __future__ import annotations

from collections.abc import Collection

from ..._sha256 import sha256
from .library import load_library
from .original_zones import ORIGINAL_DIGESTS
from .scratch import scratch_database
from .text import commas, literal

_END_SECONDS = 2_524_608_000
# The samples are about six days apart, and no zone has kept an offset for less than a week.
_HALVINGS = 19
_digests: dict[tuple[object, str], str] = {}  # by library and zone


def digests_of(zones: Collection[str]) -> dict[str, str]:
    """`zones` are in lower case. One that this library lacks has an empty digest."""
    library = load_library()
    if missing := [zone for zone in zones if (library, zone) not in _digests]:
        changes = _changes_of_offset(missing)
        for zone in missing:
            _digests[library, zone] = sha256(changes[zone].encode()).hexdigest()[:8] if zone in changes else ''
    return {zone: _digests[library, zone] for zone in zones}


def changed_digests(zones: Collection[str]) -> dict[str, str]:
    """The digests that differ from those of DuckDB 2.0.0."""
    return {zone: digest for zone, digest in digests_of(zones).items() if digest != ORIGINAL_DIGESTS.get(zone, '')}


def _changes_of_offset(zones: Collection[str]) -> dict[str, str]:
    step = 1 << _HALVINGS
    # The first sample has no predecessor, so it is kept too.
    samples = f"""
        SELECT name, second - {step} AS start, {_offset('second')} AS later,
            lag(later) OVER (PARTITION BY name ORDER BY second) AS earlier
        FROM (SELECT name FROM pg_timezone_names() WHERE lower(name) IN ({commas(map(literal, zones))})),
            range(0, {_END_SECONDS}, {step}) AS samples(second)
        QUALIFY later IS DISTINCT FROM earlier"""
    with scratch_database() as database:
        database.run(f'CREATE TABLE changes AS {samples}')
        for _ in range(_HALVINGS):
            step //= 2
            database.run(f'UPDATE changes SET start = start + {step} WHERE {_offset(f"start + {step}")} = earlier')
        listed = "SELECT lower(name), string_agg(start || ' ' || later, ',' ORDER BY start) FROM changes GROUP BY 1"
        return {row[0]: row[1] for row in database.texts(listed)}


def _offset(second: str) -> str:
    return f'epoch_ms(timezone(name, make_timestamptz(({second}) * 1000000))) // 1000 - ({second})'
