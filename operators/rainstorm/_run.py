"""Runs a stream without an engine: `python3 file.py < data`, or `python3 file.py data.csv more.csv`.

Results are the only thing on stdout. Its descriptor is taken away first, so that whatever prints, also a C
library or a child process, writes to stderr.
"""
from __future__ import annotations

import gc
import io
import os
import sys
from stat import S_ISREG

from ._batches import RetryUnsafeError
from ._encoding import Unreadable
from ._files import pieces_of
from ._report import Report, name_of_stdin, say, silent_steps

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any, BinaryIO

    from ._pieces import Piece
    from ._stream import Stream

# Rows are many, short-lived and never in a cycle: looking for cycles among them takes a tenth of the time.
YOUNG_OBJECTS = 100_000
INTERRUPTED = 130
PIPE_CLOSED = 141
# The engine has the same limit (`src/node/jobs/resolve-order.ts`).
SHORT_BYTES = 64 * 1024 * 1024

stdout: list[int] = []  # its descriptor, once it has been taken away from everybody else
taken: list[str] = []  # '-' once stdin has been read


def run(stream: Stream, files: Sequence[str]) -> None:
    """Reads all files, or stdin. Ends the program when it failed: with 1 when no record got through."""
    if files and files[0] in ('-h', '--help'):
        about = getattr(sys.modules['__main__'], '__doc__', None)
        print(f'usage: python3 {sys.argv[0]} [FILE ...]     with no FILE, reads stdin', about or '', sep='\n\n')
        sys.exit(0)
    gc.set_threshold(YOUNG_OBJECTS, 20, 20)
    out = take_stdout()
    try:
        is_vain = write_results(stream, files, out)
        out.close()
    except (Unreadable, RetryUnsafeError) as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    except BrokenPipeError:  # `| head` has enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), out.fileno())  # it still has something to write
        sys.exit(PIPE_CLOSED)
    if is_vain:
        sys.exit(1)


def take_stdout() -> io.BufferedWriter:
    """Where results go. Everybody else who writes to stdout is at stderr from now on, also behind `run()`."""
    if not stdout:
        sys.stdout.flush()
        stdout.append(os.dup(1))
        os.dup2(2, 1)
        sys.stdout = sys.stderr
    return open(os.dup(stdout[0]), 'wb')


def write_results(stream: Stream, files: Sequence[str], out: BinaryIO) -> bool:
    """True when records failed and there is no result."""
    report = Report()
    if are_short(files):
        stream.take_any_order()
    chain = stream.chain(report.failed, report.came_late)
    has_rows = stream.form().dialect is not None
    records = written = 0

    def write(number: int, lines: bytes) -> int:
        if number:
            out.write(lines)
            out.flush()
        return number

    for piece in pieces_from(stream, files, report):
        records += piece.size
        written += write(*chain.lines(chain.take(piece), has_rows))
    for results in chain.finish():
        written += write(*chain.lines(results, has_rows))
    report.end(records)
    for name in silent_steps(stream.steps()) if records and not written else ():
        say(f'{name} returns nothing, so it dropped every record; make its function `return` the new record, or True or False if it is a filter')
    return bool(report.causes) and written == 0


def are_short(files: Sequence[str]) -> bool:
    """Whether nobody waits for the results of these files, and what windows hold of them fits into memory."""
    try:
        found = [os.stat(name) for name in files or (0,)]
    except OSError:
        return False  # told when it is read
    return all(S_ISREG(one.st_mode) for one in found) and sum(one.st_size for one in found) <= SHORT_BYTES


def pieces_from(stream: Stream, files: Sequence[str], report: Report) -> Iterator[Piece]:
    for name in files or ('-',):
        if name == '-':
            if name in taken:
                raise Unreadable('an earlier run() has already read all of stdin; pass files instead')
            taken.append(name)
            report.source = name_of_stdin()
            if os.isatty(0):
                say(f'reading from the terminal; to read a file, run: python3 {sys.argv[0]} FILE')
            yield from pieces_of(open(0, 'rb', buffering=0, closefd=False), report.source, stream.form())
            continue
        report.source = name
        try:
            file = open(name, 'rb', buffering=0)
        except OSError as error:
            raise Unreadable(f'cannot read {name}: {error.strerror}') from None
        with file:
            yield from pieces_of(file, name, stream.form())
