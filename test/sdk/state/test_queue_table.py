"""The queue on disk that sorts a history: its order, its restores, and the memory that it retains."""

import gc
import tempfile
import tracemalloc
import unittest
from collections.abc import Iterable, Sequence
from random import Random
from unittest import mock

from rainstorm.state import cold_queue, disk, queue_table
from rainstorm.state.codec import Codec
from rainstorm.state.history_buffer import HistoryBuffer
from rainstorm.state.store import Store
from soak import scaled

NEVER_REACHED = 1 << 60


class Sorter:
    """The time of each record is also its rank."""

    def __init__(self, log: Iterable[bytes] = ()) -> None:
        self.store = Store(True)
        self.store.memory = NEVER_REACHED
        self.store.folder = tempfile.gettempdir()
        self.step = self.store.step('timed', '')
        self.buffer = HistoryBuffer(self.step, str)
        self.table = self.step.tables['history']
        self._codec = Codec()
        for entry in log:
            self.store.apply(self._codec.decode(entry))
            self.buffer.relieve()
        self.buffer.rebuild()

    def add(self, times: Sequence[int], record: object = None) -> bytes:
        self.buffer.add(times, times, [record] * len(times))
        return self.commit()

    def take(self, most: int) -> list[int]:
        records, _ = self.buffer.take(NEVER_REACHED, most)
        return [time for time, _, _ in records]

    def commit(self) -> bytes:
        entry = self._codec.encode_logged(self.store.changes())
        self.buffer.relieve()
        return entry

    def snapshot(self) -> list[bytes]:
        return [data for data, _ in self._codec.snapshot(self.store)]


class Queue(unittest.TestCase):
    def setUp(self) -> None:
        for patch in (
            mock.patch.object(queue_table, 'RUN_ENTRIES', 20),
            mock.patch.object(cold_queue, 'BLOCK_ENTRIES', 4),
            mock.patch.multiple(disk, BUCKETS=4, FILE_BYTES=1000),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def test_a_record_on_disk_retains_less_than_a_byte_also_after_a_snapshot(self) -> None:
        self.addCleanup(tracemalloc.stop)
        sorter = Sorter()
        with mock.patch.object(cold_queue, 'BLOCK_ENTRIES', 4096):
            sorter.add(range(-4096, 0))
            sorter.snapshot()
            tracemalloc.start()
            sorter.add(range(16_384))
            sorter.snapshot()
        gc.collect()
        self.assertLess(tracemalloc.get_traced_memory()[0], 16_384)
        self.assertEqual(sorter.store.size(), 20_480)

    def test_a_merge_holds_less_than_one_run_however_many_overlap(self) -> None:
        sorter = Sorter()
        for run in range(50):
            sorter.add(range(run, 1000, 50))
        for start in range(0, 1000, 10):
            self.assertEqual(sorter.take(10), list(range(start, start + 10)))
            self.assertLess(len(sorter.table.data), 20)
        self.assertEqual((sorter.buffer.is_empty, sorter.store.size()), (True, 0))

    def test_a_restore_may_repeat_changes_that_its_snapshot_has(self) -> None:
        for seed in range(scaled(5, 200)):
            random = Random(seed)
            unused = random.sample(range(600), 600)
            sorter = Sorter()
            waiting: list[int] = []
            snapshot: list[bytes] = []
            log: list[bytes] = []
            while unused:
                taken = random.choice((0, 0, 5, 40))
                self.assertEqual(sorter.take(taken), waiting[:taken])
                log.append(sorter.add(unused[:15]))
                waiting = sorted(waiting[taken:] + unused[:15])
                del unused[:15]
                if random.random() < 0.3:
                    snapshot = sorter.snapshot()
                    log = log[-random.randint(1, 3) :]
                if random.random() < 0.3:
                    sorter = Sorter(snapshot + log)
            self.assertEqual({key[0] for key, _ in sorter.table.items()}, set(waiting))
            self.assertEqual((sorter.take(600), sorter.buffer.is_empty), (waiting, True))

    def test_large_records_after_small_ones_do_not_make_a_large_block(self) -> None:
        sorter = Sorter()
        with mock.patch.object(disk, 'BLOCK_BYTES', 1000):
            for time in range(20):
                sorter.add([time], 'x' * (2000 if time > 9 else 1))
        assert sorter.table.cold is not None
        self.assertLess(max(block.size for block in sorter.table.cold.blocks.values()), 3000)
        self.assertEqual(sorter.take(20), list(range(20)))

    def test_an_object_that_a_pickle_would_not_preserve_returns_as_itself(self) -> None:
        sorter = Sorter()
        marker = object()
        sorter.step.shared_in = lambda *_: {id(marker): marker}
        sorter.add(range(20), marker)
        self.assertEqual((len(sorter.table.data), sorter.buffer.take(1, 1)), (0, ([(0, 0, marker)], [])))


if __name__ == '__main__':
    unittest.main()
