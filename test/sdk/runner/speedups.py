"""Prepares a process that compiles and runs many queries."""

import gc

from rainstorm.hosts import YOUNG_OBJECTS

from . import database_pool, statement_cache


def install():
    """Call it after the imports. The pool collects garbage, and should not search their objects each time."""
    database_pool.install()
    statement_cache.install()
    gc.freeze()
    gc.set_threshold(YOUNG_OBJECTS, 20, 20)  # as in a job
