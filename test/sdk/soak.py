"""A soak runs the same tests as CI, with more seeds or larger input."""

import os
from itertools import cycle, islice, product


def scaled(few, many):
    """Returns `many` under `npm run soak -- tests`, and `few` otherwise. `few` must include every distinct case."""
    return many if os.environ.get('RAINSTORM_TEST_SOAK') == '1' else few


def covering(*choices):
    """The fewest tuples in which every value of each choice occurs. A soak gets all combinations."""
    count = max(map(len, choices))
    return list(scaled(islice(zip(*map(cycle, choices)), count), product(*choices)))
