"""A job's worker inside the test process, which is much cheaper than a process of its own."""
import json
from contextlib import ExitStack, contextmanager
from functools import lru_cache
from unittest import mock

from rainstorm.api import running
from rainstorm.graph.description import describe
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import Sink
from rainstorm.hosts import answering, part_output, worker
from rainstorm.runtime import aggregation, chunk, clock, context, exchange, process, results, session_timers, sessions
from rainstorm.state import disk, memory, spill, store
from rainstorm.state import patches as value_patches
from rainstorm.upgrade import escaped_lines
from rainstorm.variables import watch


@contextmanager
def small_limits(random):
    """Makes little data reach the limits that split answers and snapshots, on a seeded clock.

    The modules of the test are not the user's, so the check for undeclared state must not see them.
    """
    now = 0

    def monotonic():
        nonlocal now
        now += random.choice((0, 0, 0.001, 0.03, 0.2))
        return now

    size = random.choice((2, 10, 1000))
    patches = [
        (worker, {'monotonic': monotonic}),
        (answering, {'WAITING_RECORDS': random.choice((0, 2, 20))}),
        (part_output, {'LAST_PART_BYTES': 200}),
        (escaped_lines, {'GROWTH': random.choice((1, 1, 32))}),
        (exchange, {'MESSAGE_BYTES': random.choice((100, 1 << 16))}),
        (session_timers, {'GROUP_SESSIONS': size}),
        (exchange, {'CACHED_KEYS': size}),
        (context, {'CACHED_RECORDS': random.choice((1, 3, 1000))}),
        (process, {'STALE_TIMERS': size}),
        (value_patches, {'COLUMN_RECORDS_MIN': size}),
        (clock, {'HELD_RECORDS': 3 * size}),
        (disk, {'BUCKETS': 4, 'BLOCK_ENTRIES': min(size, 5), 'FILE_BYTES': 300}),
        (memory, {'monotonic': lambda: 0}),
        (spill, {'PART_BYTES': 50 * size, 'CHAIN_FACTOR': 20}),
        (store, {'SNAPSHOT_KEYS': size}),
        *((module, {'CHUNK_RECORDS': size}) for module in (aggregation, chunk, results, sessions)),
        (watch, {'is_user_module': lambda module: False, 'perf_counter': lambda: 0}),
    ]
    with ExitStack() as stack:
        for module, values in patches:
            stack.enter_context(mock.patch.multiple(module, **values))
        yield


@lru_cache(maxsize=8)
def compiled(script):
    return compile(script, '<string>', 'exec')


class LocalProcess:
    """Loads `script` from scratch. `stream` is its description, and `ask` exchanges frames with its worker."""

    def __init__(self, script):
        names = {'__name__': 'job'}
        with mock.patch.object(running, 'declared', []) as declared:
            exec(compiled(script), names)
        graph = Graph([node for node in declared if isinstance(node, Sink)], names)
        graph.check(())
        self.stream = json.loads(json.dumps(describe(graph)))
        self.worker = worker.Worker(graph, self)
        self.answers = []

    def ask(self, head, data=b''):
        self.answers = []
        getattr(self.worker, f"on_{head['kind']}")(head, data)
        return self.answers

    def has_batch(self, *_):
        return False

    def write(self, kind, data=b'', **members):
        self.answers.append((json.loads(json.dumps({'kind': kind, **members})), data))
