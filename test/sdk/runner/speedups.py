"""Prepares a process that compiles and runs many queries."""

import gc

from . import database_pool, statement_cache


def install():
    """Call it after the imports. The pool collects garbage, and should not search their objects each time."""
    database_pool.install()
    statement_cache.install()
    gc.freeze()
