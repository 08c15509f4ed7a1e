"""Decides whether the current build may differ from the releases as it does."""

import json
import re
from collections.abc import Mapping
from fnmatch import fnmatch

from disagreements import FOLLOWED_RELEASES

# The sorted rows of a result, or FAILED.
Outcome = list[str]
FAILED = ['failed']
UNEXPLAINED = 'UNEXPLAINED'
SILENT = 'CHANGED WITHOUT A WARNING'
_WARNING_OF_COLUMN = re.compile(r'^warning.*\bv\b', re.MULTILINE)


def is_silent_change(current: Outcome, judge: Outcome, releases: Mapping[str, Outcome], stderr: str) -> bool:
    """Whether a typed sink holds a value that is neither the judge's nor that of every release, without a warning."""
    if current == FAILED or _WARNING_OF_COLUMN.search(stderr):
        return False
    stored, right = _values(current), _values(judge)
    for earlier in (_values(outcome) for outcome in releases.values() if outcome != FAILED):
        if any(stored.get(row) not in (value, right.get(row)) for row, value in earlier.items()):
            return True
    return False


def _values(outcome: Outcome) -> dict[float, str]:
    """The text of `v` by the id of its row, so that 5 and "5" are one value, but 3.1 and "3.10" are not."""
    values = {}
    for row in map(json.loads, outcome):
        value = row['v']
        values[row['id']] = value if isinstance(value, str) else json.dumps(value).removesuffix('.0')
    return values


def verdict_on(name: str, current: Outcome, judge: Outcome, releases: Mapping[str, Outcome]) -> str:
    differing = [release for release, outcome in releases.items() if outcome != current]
    if not differing and current != FAILED:  # a program that never runs compares nothing
        return 'same' if current == judge else 'same, but unlike the judge'
    if current == judge:
        return f'corrects {" and ".join(differing)}'
    for pattern, release in FOLLOWED_RELEASES.items():
        if fnmatch(name, pattern) and differing and release not in differing:
            return f'follows {release}, as listed'
    return UNEXPLAINED
