"""Forwards every record in bulk, so that the engine is the bottleneck. No value may contain `key: `."""

import os

rest = b''
with open(1, 'wb') as out:
    while data := os.read(0, 1 << 18):
        lines, newline, rest = (rest + data).rpartition(b'\n')
        out.write(lines.replace(b'key: ', b'forward\nkey: ') + newline)
        out.flush()
