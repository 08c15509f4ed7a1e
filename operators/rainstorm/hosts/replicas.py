"""Runs a `replicated` part in several processes, which pass each other changes of state instead of records.

    first process   | ahead 1 | turn 1 | ahead 3 | turn 3 |
    replica              | ahead 2 |   | turn 2 | ahead 4 |   | turn 4 |

1. The engine talks only to the first process. That starts the replicas, passes batches to them, and sends all answers
   in the order of the frames.
2. A process takes its batch through the stateless steps before the gate while others work, and waits for its turn.
3. Before a turn, it applies the changelog entries of all earlier batches. It is then in the same position as a process
   that has recovered from a crash, so the results are those of one process.
4. Any other frame is handled by the first process after all earlier ones. Only a snapshot lets later batches run ahead.
5. If a replica dies with a batch, the first process dies in the same way, and the engine recovers as usual.
6. If applying the changes takes longer than the stateless steps, the replicas cost more than they gain, and are ended.
7. If a step changes its own variables, or a pickle would not preserve the changed state (`variables/shared.py`), the
   process asks for a rollback before it answers. The first process then runs alone.
8. Each process sees only some keys enter the state, so the replicas report theirs for the check of `KeyClashes`.
"""

from __future__ import annotations

import os
from _socket import SHUT_RDWR, socketpair
from collections import deque
from time import monotonic, thread_time

from .._batch import PIECE_BYTES
from .._errors import UnsupportedError
from .._pickled import dumps, loads
from .._warnings import warn, warning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn

    from ..state.key_clashes import KeyClashes
    from .protocols import Connection, Head
    from .worker import Worker

SOCKET_FD = 3
SIGKILL = 9  # importing `signal` would import `enum`
# Frames for a replica that is still starting. Beyond this, the first process waits for it.
BACKLOG_BYTES = 64 << 20
# How long an idle first process waits for a batch before it looks for an answer again.
IDLE_SECONDS = 0.002
# The replicas end once they have lost this much time within so many turns of the first process (6).
LOSS_SECONDS = 0.1
MEASURED_TURNS = 12


def follow(worker: Worker, entry: bytes) -> None:
    """Apply a changelog entry of another process (3). It has the same code, so nothing needs to be migrated."""
    worker.runner.follow(worker.codec.follow(entry))
    worker.context.store.relieve()


def _clashes_of(worker: Worker) -> list[KeyClashes]:
    return [key.clashes for node in worker.graph.nodes for key in node.keys]


def _compare_keys(worker: Worker, reported: list[list[Any]]) -> None:
    """A clash with the keys of another process fails the job, because its record is already in the state (8)."""
    try:
        for clashes, keys in zip(_clashes_of(worker), reported):
            for key in keys:
                clashes.add(key)
    except ValueError as clash:
        raise UnsupportedError(str(clash)) from None


def serve_as_replica(worker: Worker) -> None:
    """Handle the frames of the first process until it closes the socket."""

    def catch_up() -> None:
        while (frame := worker.connection.read()) and frame[0]['kind'] == 'changes':
            follow(worker, frame[1])
        if frame is None:
            raise SystemExit(0)

    def report_keys(_: bytes) -> None:
        if any(new_keys.values()):
            worker.connection.write('keys', dumps(list(new_keys.values())))
        for keys in new_keys.values():
            keys.clear()

    new_keys: dict[KeyClashes, list[Any]] = {clashes: [] for clashes in _clashes_of(worker)}
    for clashes, keys in new_keys.items():
        clashes.on_new = keys.append
    worker.has_replicas, worker.on_logged = True, report_keys
    while frame := worker.connection.read():
        handle_as_replica(worker, frame[0], frame[1], catch_up)


def handle_as_replica(worker: Worker, head: Head, data: bytes, catch_up: Callable[[], None]) -> None:
    if head['kind'] == 'changes':
        follow(worker, data)
        return
    worker.handle(head, data, catch_up if head['kind'] == 'batch' else None)
    if head['kind'] == 'confirm' and head.get('last'):
        worker.context.store.changes()  # the first process logs what fitting the state to new code has changed


class Replica:
    """A further process of the same file, as the first one sees it."""

    def __init__(self, command: Head, connect: Callable[[int], Connection]) -> None:
        ours, theirs = socketpair()
        self.pid = os.posix_spawn(
            '/bin/sh',
            ['sh', '-c', 'cd "$0" && exec "$@"', command['cwd'] or '.', *command['argv']],
            {**command['env'], 'RAINSTORM_FD': str(SOCKET_FD)},
            file_actions=[(os.POSIX_SPAWN_DUP2, theirs.fileno(), SOCKET_FD)],
        )
        theirs.close()
        self.connection = connect(ours.detach())
        self.has_started = False
        self.waiting: Slot | None = None  # its batch, until that gets its turn
        self._backlog: list[tuple[Head, bytes]] | None = []
        self._backlog_bytes = 0

    def send(self, head: Head, data: bytes = b'') -> None:
        if self._backlog is not None:
            self._backlog.append((head, data))
            self._backlog_bytes += len(data)
            self.check_start(self._backlog_bytes > BACKLOG_BYTES)
            return
        try:
            self.connection.write(data=data, **head)
        except (BrokenPipeError, ConnectionResetError):
            return  # `answer` finds that it has died

    def check_start(self, waits: bool = False) -> None:
        if self._backlog is None or not (waits or self.connection.has_frame()):
            return
        backlog, self._backlog = self._backlog, None
        self.has_started = self.connection.read() is not None
        if not self.has_started:
            warn('replica', warning('FURTHER_PROCESS_FAILED'))
        for head, data in backlog:
            self.send(head, data)

    def answer(self, worker: Worker) -> tuple[Head, bytes]:
        """The results of its batch. Its heartbeats, and a refusal or a rollback, go to the engine."""
        while frame := self.connection.read():
            head, data = frame
            if head['kind'] == 'results':
                return head, data
            if head['kind'] == 'keys':
                _compare_keys(worker, loads(data))
            elif head['kind'] != 'confirmed':
                worker.connection.write(data=data, **head)
        self._die_alike()

    def _die_alike(self) -> NoReturn:
        status = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        if status < 0:
            os.kill(os.getpid(), -status)
        os._exit(max(status, 1))

    def close(self) -> None:
        if self._backlog is not None:
            os.kill(self.pid, SIGKILL)
        self.connection.socket.shutdown(SHUT_RDWR)


class Slot:
    """A frame of the engine that has not been answered. A batch gets an owner: a replica, or None for this process."""

    def __init__(self, worker: Worker, head: Head, data: bytes) -> None:
        self.head, self.data = head, data
        is_records = head['kind'] == 'batch' and not any(map(head.get, ('marker', 'retry', 'retried')))
        has_gate = is_records and worker.context.inputs[head.get('input', 0)].source in worker.built.gates
        self.may_run_ahead = has_gate and len(data) <= PIECE_BYTES
        self.is_assigned = False
        self.owner: Replica | None = None


class Replicas:
    """The first process. `start` starts a replica."""

    def __init__(self, worker: Worker, opening: Head, start: Callable[[], Replica], processes: int) -> None:
        self._worker, self._engine = worker, worker.connection
        self._replicas = [start() for _ in range(processes - 1)]
        self._owners: deque[Replica | None] = deque([None, *self._replicas])  # the next one is first
        self._slots: deque[Slot] = deque()
        self._is_sharing = True
        self._has_answered = False  # the first batch may also take what a savepoint has left waiting
        self._has_input = True
        self._balances: deque[float] = deque(maxlen=MEASURED_TURNS)  # seconds gained by each turn
        worker.has_replicas, worker.on_logged = bool(self._replicas), self._publish
        self._send_all(opening)

    def serve(self) -> None:
        slots = self._slots
        while not self._worker.may_continue and (slots or self._read()):
            self._share()
            own = next((slot for slot in slots if slot.is_assigned and slot.owner is None), None)
            if own is not None and own is not slots[0]:
                self._run_ahead(own)
            elif self._is_idle():
                self._engine.has_batch(IDLE_SECONDS, is_next=True)
            else:
                self._finish_first()

    def _is_idle(self) -> bool:
        """Whether replicas are working on all batches, so that the next one would be for this process."""
        owner = self._slots[0].owner
        if owner is None or owner.connection.has_frame():
            return False
        return self._has_input and self._is_sharing and all(slot.owner for slot in self._slots)

    def _read(self) -> bool:
        frame = self._engine.read() if self._has_input else None
        self._has_input = frame is not None
        if frame is not None:
            self._slots.append(Slot(self._worker, *frame))
        return self._has_input

    def _share(self) -> None:
        """Give the next turn, and a batch to each process that has none waiting for its turn."""
        self._give_turn()
        while self._engine.has_frame() and self._read():
            pass
        has_own = False
        for slot in self._slots if self._is_sharing and self._has_answered else ():
            if slot.head['kind'] == 'snapshot':
                continue
            if not slot.may_run_ahead or not (slot.is_assigned or self._assign(slot, has_own)):
                break
            has_own = has_own or slot.owner is None
            self._give_turn()

    def _assign(self, slot: Slot, has_own: bool) -> bool:
        for replica in self._replicas:
            replica.check_start()
        while (owner := self._owners[0]) is not None and not owner.has_started:
            self._owners.rotate(-1)
        if has_own if owner is None else owner.waiting is not None:
            return False
        self._owners.rotate(-1)
        slot.is_assigned, slot.owner = True, owner
        if owner is not None:
            owner.waiting = slot
            owner.send(slot.head, slot.data)
        return True

    def _give_turn(self) -> None:
        owner = self._slots[0].owner if self._slots else None
        if owner is not None and owner.waiting is self._slots[0]:
            owner.waiting = None
            owner.send({'kind': 'turn'})

    def _run_ahead(self, own: Slot) -> None:
        began = monotonic()

        def catch_up() -> None:
            gained, used, entries = monotonic() - began, thread_time(), 0
            while self._slots[0] is not own:
                self._share()
                entries += self._slots[0].owner is not None
                self._finish_first()
            self._share()
            self._worker.runner.refresh()
            if entries:
                self._balances.append(gained - (thread_time() - used) / entries)

        self._worker.handle(own.head, own.data, catch_up)
        self._slots.popleft()
        if sum(self._balances) < -LOSS_SECONDS:
            self._is_sharing = False

    def _finish_first(self) -> None:
        slot = self._slots[0]
        kind = slot.head['kind']
        if slot.owner is not None:
            self._take_answer(slot.owner)
            return
        if kind in ('restore', 'confirm'):
            self._send_all(slot.head, slot.data)
        is_over = kind == 'end' or not (self._is_sharing or any(one.owner for one in self._slots))
        ended = self._close() if is_over else []
        self._worker.handle(slot.head, slot.data)
        self._slots.popleft()
        self._has_answered = self._has_answered or kind == 'batch'
        for replica in ended:  # it may still be flushing the script's files
            os.waitpid(replica.pid, 0)

    def _take_answer(self, owner: Replica) -> None:
        head, data = owner.answer(self._worker)
        entry = data[len(data) - head.get('state', 0) :]
        self._slots.popleft()
        self._publish(entry, owner)
        self._give_turn()
        self._engine.write(data=data, **head)
        if entry:
            follow(self._worker, entry)

    def _publish(self, entry: bytes, author: Replica | None = None) -> None:
        for replica in self._replicas if entry else ():
            if replica is not author:
                replica.send({'kind': 'changes'}, entry)

    def _send_all(self, head: Head, data: bytes = b'') -> None:
        for replica in self._replicas:
            replica.send(head, data)

    def _close(self) -> list[Replica]:
        ended, self._replicas, self._is_sharing = self._replicas, [], False
        self._worker.has_replicas = False
        for replica in ended:
            replica.close()
        return ended


def serve_replicated(worker: Worker, head: Head) -> None:
    """Take over after the `open` frame `head`. If an update has left no gate, one process suffices."""
    command = head['replicas']
    if command is None:
        serve_as_replica(worker)
        return
    processes = command['processes'] if worker.built.gates else 1
    connect: Any = type(worker.connection)
    Replicas(worker, {**head, 'replicas': None}, lambda: Replica(command, connect), processes).serve()
