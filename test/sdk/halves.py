"""Divides the tests of a module between the halves of scripts/lib/test-series.mjs.

`npm test` runs the short half and `npm run test:long` the long one, both with few seeds. `npm run soak:series` runs the
whole module with all seeds, and so does running it by hand.
"""

import os
from unittest import defaultTestLoader

HALF = os.environ.get('RAINSTORM_TEST_HALF')

if HALF == 'long':
    defaultTestLoader.testNamePatterns = []


def long(test):
    """Decorates a test method or class that the short half leaves out. It does not count as skipped."""
    if HALF == 'long':
        pattern = f'*.{test.__name__}.*' if isinstance(test, type) else f'*.{test.__name__}'
        defaultTestLoader.testNamePatterns.append(pattern)
    return None if HALF == 'short' else test


def scaled(few, many):
    """`few` in either half, and `many` when the whole module runs: usually a number of seeds."""
    return few if HALF in ('short', 'long') else many
