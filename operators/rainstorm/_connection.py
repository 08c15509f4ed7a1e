"""The socket to the engine, and the first word through it: which stream a file describes.

The engine gets its job ready then, while the modules that do the work are loaded: few are needed up to there. A
thread reads frames ahead, as many as the engine gives: a socket holds less than one, and the engine has other work
than to fill it again and again.
"""
from __future__ import annotations

import io
import os
import struct
import sys
from _queue import Empty, SimpleQueue
from _socket import MSG_WAITALL, SO_SNDBUF, SOL_SOCKET, socket
from _thread import allocate_lock, start_new_thread
from functools import partial
from time import monotonic

from ._bytecode import kept_bytecode
from ._code_cache import Bundle
from ._encoding import Unreadable
from ._exit import exit_successfully
from .formats.json_text import encode
from .graph.description import describe
from .graph.nodes import GraphError
from .hosts import switch_threads_often

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

    from .graph.graph import Graph

VERSION = 2
DESCRIPTOR = 'RAINSTORM_FD'
CRASH_TEST = 'RAINSTORM_CRASH_TEST'
SIZES = struct.Struct('<II')
# A whole answer should fit into the socket, so that the next batch need not wait for the engine.
SEND_BYTES = 2 * 1024 * 1024
# What Python does where only functions follow, and at the end of a file.
DEFINITIONS = {'CACHE', 'EXTENDED_ARG', 'LOAD_COMMON_CONSTANT', 'LOAD_CONST', 'MAKE_FUNCTION', 'NOP', 'POP_TOP',
               'RETURN_VALUE', 'SET_FUNCTION_ATTRIBUTE', 'STORE_NAME'}


class JsonOptions:
    """What the scanner of the `json` module reads from a `JSONDecoder`."""

    strict = True
    array_hook = object_hook = object_pairs_hook = None
    parse_float = parse_constant = float
    parse_int = int


def head_decoder() -> Callable[[bytes], Any]:
    """Like `json.loads` for what the engine writes. Importing `json` would import `re`, a fifth of this process's start."""
    try:
        from _json import make_scanner

        scan = make_scanner(JsonOptions())  # type: ignore[arg-type]
    except (ImportError, AttributeError, TypeError):  # the accelerator is missing or has changed
        from json import loads

        return loads
    return lambda head: scan(head.decode('utf-8', 'surrogatepass'), 0)[0]


decode_head = head_decoder()


class Connection:
    """Frames through a socket. Two threads write, and one reads."""

    def __init__(self, fd: int) -> None:
        self.fd = fd
        self.socket = socket(fileno=fd)
        self.socket.setsockopt(SOL_SOCKET, SO_SNDBUF, SEND_BYTES)
        self.frames: SimpleQueue[tuple[bytes, bytes] | None] = SimpleQueue()
        self.peeked: list[tuple[bytes, bytes] | None] = []
        self.lock = allocate_lock()
        self.wrote = monotonic()
        start_new_thread(self.read_ahead, ())

    def read(self) -> tuple[dict[str, Any], bytes] | None:
        """The next frame, or None at the end."""
        frame = self.peeked.pop(0) if self.peeked else self.frames.get()
        return None if frame is None else (decode_head(frame[0]), frame[1])

    def has_frame(self) -> bool:
        """Whether `read` would return at once."""
        return bool(self.peeked) or not self.frames.empty()

    def has_batch(self, seconds: float, is_next: bool = False) -> bool:
        """Whether a batch arrives within `seconds`. Unless it `is_next`, a request for a snapshot may precede it."""
        kind = self.peek(0, seconds)
        return (self.peek(1, seconds) if kind == 'snapshot' and not is_next else kind) == 'batch'

    def peek(self, index: int, seconds: float) -> str | None:
        """The kind of the next frame, or after that of a later one; None if it does not arrive."""
        try:
            self.peeked += [] if index < len(self.peeked) else [self.frames.get(timeout=seconds)]
        except Empty:
            return None
        frame = self.peeked[index]
        return None if frame is None else str(decode_head(frame[0])['kind'])

    def read_ahead(self) -> None:
        while sizes := self.exactly(SIZES.size):
            head, data = map(self.exactly, SIZES.unpack(sizes))
            if head is None or data is None:
                break
            self.frames.put((head, data))
        self.frames.put(None)

    def exactly(self, size: int) -> bytes | None:
        """The next `size` bytes, which the kernel puts together while Python does other work; None at the end."""
        parts = []
        while size:
            try:
                parts.append(self.socket.recv(size, MSG_WAITALL))
            except OSError:
                return None  # the engine has gone
            if not parts[-1]:
                return None
            size -= len(parts[-1])
        return b''.join(parts)

    def write(self, kind: str, data: bytes = b'', **members: Any) -> None:
        head = ''.join(encode({'kind': kind, **members}, 0)).encode('utf-8', 'backslashreplace')
        with self.lock:
            start = SIZES.pack(len(head), len(data)) + head
            for part in (start, data) if len(data) > SEND_BYTES else (start + data,):
                left = memoryview(part)
                while left:
                    left = left[os.write(self.fd, left):]
            self.wrote = monotonic()


def serve(graph: Graph, caller: FrameType) -> None:
    """Called by `run()` when the engine has started this process. Returns in one process, when the job's outputs are
    complete; in all others it exits."""
    descriptor = os.environ.pop(DESCRIPTOR, None)
    if descriptor is None:
        sys.exit('rainstorm run supports one run() call per file; write each stream with to(), and call rainstorm.run() once')
    connection = Connection(int(descriptor))
    graph.use_clocks(lambda query, side: False)  # until the engine says which sources have several splits
    if sum(node.kind == 'sql' for node in graph.nodes) > 1:
        with kept_bytecode():
            from .graph.fusion import Fusions
        graph.fusions = Fusions(graph)
        graph.fusions.fuse_new(())  # until the engine says which queries the job has stored
    test_settings = os.environ.pop(CRASH_TEST, None)
    if test_settings is not None:
        with kept_bytecode():
            from .hosts.crash_test import CrashTestWorker, redirect
        redirect(graph, test_settings)
    try:
        connection.write('stream', version=VERSION, **describe(graph))
    except (BrokenPipeError, ConnectionResetError):
        sys.exit(0)  # the engine has gone
    with kept_bytecode(), Bundle('worker'):
        from ._errors import NarrowTypesError, SourceChangedError, SpillError
        from .hosts.worker import Worker
        from .runtime.context import RetryUnsafeError, Rollback, UnsupportedError
        from .state.errors import UnreadableStateError, UnserializableStateError
        from .state.store import IncompatibleJobError, IncompatibleStateError
    if graph.user_steps():
        with kept_bytecode():
            from . import _memory  # `open` needs it, and the engine is busy until then
    switch_threads_often()
    for file in (sys.stdout, sys.stderr):
        if isinstance(file, io.TextIOWrapper):
            file.reconfigure(line_buffering=True)
    if test_settings is None:
        worker = Worker(graph, connection, partial(does_more, caller))
    else:
        worker = CrashTestWorker(graph, connection, test_settings)
    try:
        opening = worker.serve()
        if opening is not None:
            with kept_bytecode():
                from .hosts.replicas import serve_replicated
            serve_replicated(worker, opening)
    except UnserializableStateError as error:
        connection.write('refused', step=error.step, reason=error.reason)
        sys.exit(str(error))
    except UnreadableStateError as error:
        connection.write('refused', step=error.step, reason=error.reason, cause='load', droppable=error.is_droppable)
        sys.exit(1)
    except SpillError as error:
        connection.write('refused', step='', reason=str(error), cause='spill')
        sys.exit(1)
    except SourceChangedError as error:
        connection.write('refused', step=error.path, reason=str(error), cause='changed')
        sys.exit(1)
    except IncompatibleStateError as error:
        connection.write('refused', step=error.step, reason=error.reason, cause='grouping',
                         droppable=not isinstance(error, IncompatibleJobError))
        sys.exit(1)
    except Rollback as error:
        connection.write('rollback', **dict(zip(('undo', 'alone'), error.args)))
        os._exit(1)  # the script must not go on, nor wait for its threads
    except RetryUnsafeError as error:
        connection.write('refused', step='', reason=str(error), cause='retry')
        sys.exit(1)
    except NarrowTypesError as error:
        connection.write('refused', step='', reason=str(error), cause='types', wider=error.request)
        sys.exit(1)
    except (UnsupportedError, GraphError) as error:
        connection.write('refused', step='', reason=str(error), cause='graph')
        sys.exit(1)
    except Unreadable as error:
        connection.write('refused', step='', reason=str(error))
        sys.exit(1)
    except (BrokenPipeError, ConnectionResetError):
        pass
    if not worker.may_continue or test_settings is not None:  # code after run() expects the real sinks
        exit_successfully()


def does_more(frame: FrameType | None) -> bool:
    """Whether anything but definitions of functions stands behind the call that `frame` is at."""
    from opcode import opname

    while frame is not None:
        code = frame.f_code.co_code
        for at in range(frame.f_lasti + 2, len(code), 2):
            if opname[code[at]] not in DEFINITIONS:
                return True
            if opname[code[at]] == 'RETURN_VALUE':  # only the handlers of earlier `try` and `with` blocks follow
                break
        frame = frame.f_back
    return False
