"""The sinks that a temporary engine writes for plain Python (`relayed.py`), such as Parquet files and tables.

The engine writes a local file into a new folder beside it. So, like the files of `outputs.py`, it replaces the earlier
one only when the run has succeeded. Tables, topics and folders get their results as the run goes.
"""

from __future__ import annotations

import os
import shutil
import sys
import tempfile

from .._encoding import Unreadable
from .inputs import is_url, needs_job
from .own_files import check_replaceable, note_written

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.graph import Graph
    from ..graph.nodes import Sink


class EngineOutput:
    """`target` is the path or URL that the engine gets."""

    def __init__(self, graph: Graph, sink: Sink) -> None:
        path = self.path = self.target = sink.path or ''
        if obstacle := _obstacle(graph, path):
            problem = f'cannot write {graph.names[sink]} under plain Python, because {obstacle}'
            raise Unreadable(f'{problem}; use `rainstorm run {sys.argv[0]}`')
        self._folder: str | None = None
        if is_url(path) or path.partition('?')[0].endswith('/'):
            return
        if os.path.isdir(path):
            raise Unreadable(f"cannot write {path}: it is a folder; write '{path}/' to put files into it")
        check_replaceable(path)
        parent, name = os.path.split(os.path.abspath(path))
        try:
            os.makedirs(parent, exist_ok=True)
            self._folder = tempfile.mkdtemp('.partial', '.rainstorm-', parent)
        except OSError as error:
            raise Unreadable(f'cannot write {path}: {error.strerror}') from None
        self.target = os.path.join(self._folder, name)

    def commit(self) -> None:
        if self._folder is not None:
            os.replace(self.target, self.path)
            note_written(self.path)

    def close(self) -> None:
        if self._folder is not None:
            shutil.rmtree(self._folder)


def _obstacle(graph: Graph, path: str) -> str | None:
    """Why a temporary engine is not enough."""
    if any(source.follow for source in graph.sources):
        return 'the job follows a source'
    if needs_job(path):
        return 'HyDFS belongs to a data directory'
    if 'again=new-files' in path.partition('?')[2].split('&'):
        return 'again=new-files needs the history of earlier runs'
    if path == '-' or (os.path.exists(path) and not os.path.isdir(path) and not os.path.isfile(path)):
        return 'it is a pipe or a device'
    return None
