"""Reuses DuckDB instances, because opening one costs as much as fifty small statements.

`Database()` becomes a new connection to an idle instance, whose catalog and global settings have been reset.
A database with a memory limit still gets an instance of its own. One that has registered a function is not reused.
"""

import atexit
import gc
from unittest import mock

from rainstorm.sql.duckdb import instances
from rainstorm.sql.duckdb.database import UTC, Database
from rainstorm.sql.duckdb.library import load_library
from rainstorm.sql.duckdb.table_file import TableFile

# Enough for most modules.
INHERITED_INSTANCES = 6

_open = Database.__init__
_close = Database.close
_idle = []  # the databases that own the instances
_inherited = []  # instances without an owner yet


def install():
    """Opens no instance yet, because a forked process could not read its memory files."""
    load_library()
    Database.__init__ = _borrow
    Database.close = _give_back


def open_for_children():
    """Opens instances that each forked process gets a copy of. They have no threads and no memory files yet."""
    while len(_inherited) < INHERITED_INSTANCES:
        _inherited.append(instances._open())


def fresh_instances():
    """A decorator or context manager for tests of how instances are opened, or how they use the disk."""
    return mock.patch.object(Database, '__init__', _open)


def is_pooled(database):
    return hasattr(database, 'owner')


def _borrow(database, threads=1, memory_limit=None, spill_directory=None, time_zone=UTC):
    if memory_limit is not None:
        _open(database, threads, memory_limit, spill_directory, time_zone)
        return
    owner = _take_owner()
    vars(database).update(vars(owner.connect(time_zone)), owner=owner, seconds=0.0, _threads_min=threads)
    database.use_threads(threads)
    if spill_directory:
        database.table_file = TableFile(spill_directory, database.run)


def _take_owner():
    if not _idle:
        gc.collect()  # closes the views of workers that a test has dropped
    if _idle:
        return _idle.pop()
    if _inherited:
        instances._ready.append(_inherited.pop())
    owner = Database.__new__(Database)
    _open(owner)
    return owner


def _give_back(database):
    if not is_pooled(database):
        _close(database)
        return
    owner, database.owner = database.owner, None
    if owner is None:  # closed before
        return
    database.disconnect()
    if owner.clear():
        owner.run('SET threads = 1')
        _idle.append(owner)
    else:
        _close(owner)


@atexit.register
def _close_idle():
    while _idle:
        _close(_idle.pop())
