"""Brings the user's file to the executors as source, with its modules and the files that it opens while it loads.

Functions are never pickled: each Python worker runs the file again, up to its call of `run()`.
"""

from __future__ import annotations

import os
import sys
from types import ModuleType

from ..variables.user_code import is_user_file, is_user_module
from ..variables.watch import Watch
from . import RefusedError, SparkError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from ..graph.graph import Graph

MASTER = 'RAINSTORM_SPARK'
LOADING = 'executor'  # in place of a master
PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

opened: set[str] = set()
_loaded: dict[str, tuple[Graph, Watch]] = {}
_replaced: list[ModuleType] = []  # Spark's own main module is still running


class Loaded(BaseException):
    """Ends the user's file at `run()`, on an executor."""

    def __init__(self, graph: Graph) -> None:
        self.graph = graph


def note_opened(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook."""
    is_read = event == 'sqlite3.connect' or (event == 'open' and arguments[2] & os.O_ACCMODE == os.O_RDONLY)
    if is_read and isinstance(arguments[0], (str, os.PathLike)):
        opened.add(os.path.abspath(arguments[0]))


class Shipment:
    """Paths are relative to the folder that holds both the script and the working directory."""

    def __init__(self, script: str, extra: Sequence[str]) -> None:
        script, cwd = os.path.abspath(script), os.getcwd()
        home = os.path.dirname(script)
        modules = [vars(one).get('__file__') or '' for one in list(sys.modules.values()) if is_user_module(one)]
        files = set(map(os.path.abspath, filter(os.path.isfile, modules)))
        folders = [one for one in map(os.path.abspath, sys.path) if any(_is_in(path, one) for path in files)]
        files.update(_modules_in(home), filter(_is_own, list(opened)))
        files = {path for path in files if any(_is_in(path, folder) for folder in (cwd, home, *folders))}
        for path in map(os.path.abspath, extra):
            if not os.path.exists(path):
                raise RefusedError(f'cannot ship {path}: there is no such file; check --files')
            files.update(_files_in(path) if os.path.isdir(path) else [path])
        root = os.path.commonpath([cwd, home, *folders, *files])
        self.files = {os.path.relpath(path, root): path for path in {*files, script}}
        self.script, self.cwd = os.path.relpath(script, root), os.path.relpath(cwd, root)
        self.folders = [os.path.relpath(folder, root) for folder in (home, *folders)]
        self.arguments = sys.argv[1:]
        self.name = f'rainstorm-job-{os.urandom(8).hex()}.zip'

    def send(self, context: Any) -> None:
        from pyspark import SparkFiles

        folder = os.path.join(SparkFiles.getRootDirectory(), f'{self.name}.sent')  # it lasts as long as the session
        os.mkdir(folder)
        context.addArchive(_zip(os.path.join(folder, self.name), self.files))
        if os.path.isdir(PACKAGE):  # otherwise it came as a zip file, with --py-files
            modules = {os.path.relpath(path, os.path.dirname(PACKAGE)): path for path in _files_in(PACKAGE, '.py')}
            context.addPyFile(_zip(os.path.join(folder, f'package-{self.name}'), modules))

    def load(self) -> tuple[Graph, Watch]:
        """On an executor. The working directory becomes the copy of the driver's."""
        from pyspark import SparkFiles

        root = SparkFiles.get(self.name)
        script, cwd, *folders = (os.path.normpath(f'{root}/{one}') for one in (self.script, self.cwd, *self.folders))
        sys.path[:] = dict.fromkeys([*folders, *map(os.path.abspath, sys.path)])
        os.makedirs(cwd, exist_ok=True)
        os.chdir(cwd)
        if self.name not in _loaded:
            graph = self._run_script(script)
            _loaded[self.name] = graph, Watch(fn for node in graph.nodes for fn in node.functions())
        return _loaded[self.name]

    def _run_script(self, script: str) -> Graph:
        _replaced.append(sys.modules['__main__'])
        module = sys.modules['__main__'] = ModuleType('__main__')
        module.__file__, sys.argv, os.environ[MASTER] = script, [script, *self.arguments], LOADING
        try:
            with open(script, 'rb') as file:
                exec(compile(file.read(), script, 'exec', dont_inherit=True), vars(module))
        except Loaded as loaded:
            return loaded.graph
        except (Exception, SystemExit) as error:
            problem = f'{type(error).__name__}: {error}'
        else:
            problem = 'it did not call run()'
        raise SparkError(
            f'cannot load {os.path.basename(script)} on an executor: {problem}; '
            'install its libraries on every executor, and list its data files with --files'
        )


def _is_in(path: str, folder: str) -> bool:
    return path.startswith(os.path.join(folder, ''))


def _is_own(path: str) -> bool:
    """Not bytecode, and not part of Python or of an installed library."""
    return is_user_file(f'{path}.py') and not path.endswith('.pyc') and os.path.isfile(path)


def _modules_in(folder: str) -> Iterator[str]:
    """A step may import them later."""
    for entry in os.scandir(folder):
        if entry.name.endswith('.py') and entry.is_file():
            yield entry.path
        elif os.path.isfile(os.path.join(entry.path, '__init__.py')) and entry.name != 'rainstorm':
            yield from _files_in(entry.path, '.py')


def _files_in(folder: str, suffix: str = '') -> Iterable[str]:
    return [os.path.join(top, name) for top, _, names in os.walk(folder) for name in names if name.endswith(suffix)]


def _zip(path: str, files: dict[str, str]) -> str:
    from zipfile import ZIP_DEFLATED, ZipFile

    with ZipFile(path, 'w', ZIP_DEFLATED, strict_timestamps=False) as archive:
        for name, source in files.items():
            archive.write(source, name)
    return path
