"""Plays the engine for a process of the package, as native-proto/batch.md describes it."""
import json
import os
import socket
import struct
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

OPERATORS = Path(__file__).resolve().parent.parent.parent / 'operators'
SIZES = struct.Struct('<II')


class Process:
    """`python3 script` at the other end of a socket."""

    def __init__(self, script, folder):
        path = Path(folder) / 'stream.py'
        path.write_text(script)
        ours, theirs = socket.socketpair()
        ours.settimeout(100)
        self.socket, self.file = ours, ours.makefile('rb')
        with theirs:
            self.child = subprocess.Popen(
                [sys.executable, '-B', path], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                pass_fds=[theirs.fileno()], text=True,
                env={'PYTHONPATH': str(OPERATORS), 'RAINSTORM_FD': str(theirs.fileno()), 'PATH': os.environ['PATH']})

    def send(self, head, data=b''):
        """Like the engine, learns of the process's exit only by reading, after its last frames."""
        text = json.dumps(head).encode()
        with suppress(BrokenPipeError, ConnectionResetError):
            self.socket.sendall(SIZES.pack(len(text), len(data)) + text + data)

    def frame(self):
        """The next frame."""
        sizes = self.file.read(SIZES.size)
        if not sizes:
            raise EOFError(self.child.communicate(timeout=100)[0])
        head, data = (self.file.read(size) for size in SIZES.unpack(sizes))
        return json.loads(head), data

    def read(self):
        """The next frame but those that only tell that the process lives."""
        while (frame := self.frame())[0]['kind'] == 'alive':
            pass
        return frame

    def results(self, records):
        """The answer for so many records; its parts are put together, as many as a busy machine makes of it."""
        head, data = self.read()
        while head['records'] < records:
            part, more = self.read()
            for failed in part.get('failed', ()):
                failed['record'] += head['records']
            for name in ('failed', 'counts'):
                if name == 'counts':
                    head[name] = [[a + c, b + d] for (a, b), (c, d) in zip(head[name], part[name])]
                elif name in part:
                    head[name] = head.get(name, []) + part[name]
            for name in ('late', 'counters'):
                for key, number in part.get(name, {}).items():
                    head.setdefault(name, {})[key] = head.get(name, {}).get(key, 0) + number
            for name in {'warnings', 'notes'} & part.keys():
                head[name] = {**head.get(name, {}), **part[name]}
            if 'unmatched' in part:
                head['unmatched'] = True
            for name in {'marks', 'texts'} & part.keys():
                head[name] = head.get(name, 0) + part[name]
            head['records'] += part['records']
            head['results'] += part['results']
            data += more
        return head, data

    def end(self):
        """Ends the process, whatever it does."""
        self.child.kill()
        self.close()

    def close(self):
        """Ends the socket; what the process has printed, and how it ended."""
        self.file.close()
        self.socket.close()
        said = '' if self.child.stdout.closed else self.child.communicate(timeout=100)[0]
        return said, self.child.wait(100)
