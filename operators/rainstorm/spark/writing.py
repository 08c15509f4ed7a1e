"""Converts blocks of JSON Lines to CSV, on the executors."""

from __future__ import annotations

import csv
import io

from ..hosts.outputs import cells_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence


def column_names(blocks: Iterable[bytes]) -> Iterator[list[str] | bytes]:
    """The columns of a partition in order of appearance, or its first result that is not a dictionary."""
    names: dict[str, str] = {}
    for block in blocks:
        for line in block.split(b'\n')[:-1]:
            cells = cells_of(line)
            if cells is None:
                yield line
                return
            names.update(cells)
    yield list(names)


def csv_blocks(columns: Sequence[str], has_header: bool, blocks: Iterable[bytes]) -> Iterator[bytes]:
    header = csv_text([columns]) if has_header else b''
    for block in blocks:
        rows = [cells_of(line) or {} for line in block.split(b'\n')[:-1]]
        yield header + csv_text([row.get(name, '') for name in columns] for row in rows)
        header = b''


def csv_text(rows: Iterable[Sequence[str]]) -> bytes:
    text = io.StringIO()
    csv.writer(text, lineterminator='\n').writerows(rows)
    return text.getvalue().encode('utf-8', 'surrogateescape')
