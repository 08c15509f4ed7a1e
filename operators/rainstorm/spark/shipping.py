"""Brings the user's file to Spark's executors as source, with its modules and the files that it opens while loading.

Functions are never pickled: each Python worker runs the file again, up to its call of `run()`.
"""

from __future__ import annotations

import json
import os
import platform
import sys
from contextlib import suppress
from types import ModuleType

from ..variables.user_code import is_user_file, is_user_module
from ..variables.watch import Watch
from . import RefusedError, SparkError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from ..graph.graph import Graph

# This variable has the URL of Spark's master on the driver, and LOADING on an executor.
MASTER = 'RAINSTORM_SPARK'
LOADING = 'executor'
# Has the arguments of `rainstorm_sql.py` as JSON, because its command line is the driver's.
QUERY = 'RAINSTORM_SPARK_QUERY'
# Lists the variables that a query may use in its paths.
QUERY_VARIABLES = 'RAINSTORM_SQL_VARIABLES'
# Has the entries of the file that `--schema` names.
SCHEMA = 'RAINSTORM_SCHEMA'
PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

opened: set[str] = set()  # the paths that `note_opened` has seen
_loaded: dict[str, tuple[Graph, Watch]] = {}  # by shipment, so that a worker runs each file only once
_replaced: list[ModuleType] = []  # keeps Spark's own main module alive, because it is still running


class Loaded(BaseException):
    """Ends the user's file at `run()`, on an executor."""

    def __init__(self, graph: Graph) -> None:
        self.graph = graph


def note_opened(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook, which notes the files that the user's file reads while it loads."""
    is_read = event == 'sqlite3.connect' or (event == 'open' and arguments[2] & os.O_ACCMODE == os.O_RDONLY)
    if is_read and isinstance(arguments[0], (str, os.PathLike)):
        # If the working directory was removed, it has no file to note, and an error here would fail the user's call.
        with suppress(FileNotFoundError):
            opened.add(os.path.abspath(arguments[0]))


def is_sql_job() -> bool:
    """Whether the job is SQL, and not a Python file. Some input is refused only for SQL, for compatibility."""
    return QUERY in os.environ


def _job_file(script: str) -> str | None:
    """The file that the user has written. None for a query on the command line."""
    if not is_sql_job():
        return script
    kind, path, *_ = json.loads(os.environ[QUERY])
    return os.path.abspath(path) if kind == '--file' else None


def job_name() -> str:
    return os.path.basename(_job_file(sys.argv[0]) or 'the query')


class Shipment:
    """The files of a job. The driver calls `send`, and each task calls `load`.

    Paths are relative to the folder that holds all the files and the working directory.
    """

    def __init__(self, script: str, extra: Sequence[str]) -> None:
        script = os.path.abspath(script)
        cwd = os.getcwd()
        job_file = _job_file(script) or script
        home = os.path.dirname(job_file)
        imported = _imported_files()
        folders = _import_folders(imported)
        # A step may import further modules later, and each executor opens the same data files again.
        candidates = {*imported, *_modules_in(home), *filter(_is_own, list(opened))}
        files = _files_within(candidates, [cwd, home, *folders])
        files.update(_requested_files(extra))

        root = os.path.commonpath([cwd, home, script, *folders, *files])
        self.files = {os.path.relpath(path, root): path for path in {*files, script, job_file}}
        self.script = os.path.relpath(script, root)
        self.cwd = os.path.relpath(cwd, root)
        self.folders = [os.path.relpath(folder, root) for folder in (home, *folders)]
        self.arguments = sys.argv[1:]
        self.name = f'rainstorm-job-{os.urandom(8).hex()}.zip'
        names = [QUERY, SCHEMA, QUERY_VARIABLES, *os.environ.get(QUERY_VARIABLES, '').split()]
        self.variables = {name: os.environ[name] for name in names if name in os.environ}
        self.library: str | None = None
        self.platform = sys.platform, platform.machine()

    def add_sql_library(self) -> None:
        from ..sql.api import LIBRARY_VERSION
        from ..sql.duckdb.locate import find_library

        self.library = find_library(LIBRARY_VERSION)

    def send(self, context: Any) -> None:
        from pyspark import SparkFiles

        folder = os.path.join(SparkFiles.getRootDirectory(), f'{self.name}.sent')  # it lasts as long as the session
        os.mkdir(folder)
        context.addArchive(_zip(os.path.join(folder, self.name), self.files))
        if self.library:
            context.addFile(self.library)
        if os.path.isdir(PACKAGE):  # otherwise it came as a zip file, with --py-files
            modules = {os.path.relpath(path, os.path.dirname(PACKAGE)): path for path in _files_in(PACKAGE, '.py')}
            context.addPyFile(_zip(os.path.join(folder, f'package-{self.name}'), modules))

    def load(self) -> tuple[Graph, Watch]:
        """Returns the graph on an executor. The working directory becomes the copy of the driver's."""
        from pyspark import SparkFiles

        can_use_library = self.platform == (sys.platform, platform.machine())  # otherwise DuckDB must be installed
        if self.library and can_use_library:
            from ..sql.duckdb.locate import LIBRARY_VARIABLE

            os.environ.setdefault(LIBRARY_VARIABLE, SparkFiles.get(os.path.basename(self.library)))
        os.environ.update(self.variables)
        root = SparkFiles.get(self.name)
        script = os.path.normpath(f'{root}/{self.script}')
        cwd = os.path.normpath(f'{root}/{self.cwd}')
        folders = [os.path.normpath(f'{root}/{folder}') for folder in self.folders]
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
        module.__file__ = script
        sys.argv = [script, *self.arguments]
        os.environ[MASTER] = LOADING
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
            f'cannot load {job_name()} on an executor: {problem}; '
            'install its libraries on every executor, and list its data files with --files'
        )


def _imported_files() -> set[str]:
    """The files of the user's modules that have been imported."""
    files = set()
    for module in filter(is_user_module, list(sys.modules.values())):
        path = vars(module).get('__file__') or ''
        if os.path.isfile(path):
            files.add(os.path.abspath(path))
    return files


def _import_folders(imported: set[str]) -> list[str]:
    """The entries of sys.path that the executors need to find the `imported` files."""
    folders = []
    for folder in map(os.path.abspath, sys.path):
        if any(_is_in(path, folder) for path in imported):
            folders.append(folder)
    return folders


def _files_within(paths: Iterable[str], folders: Sequence[str]) -> set[str]:
    """Leaves out the files outside the job's `folders`, such as the system's settings."""
    files = set()
    for path in paths:
        if any(_is_in(path, folder) for folder in folders):
            files.add(path)
    return files


def _requested_files(paths: Sequence[str]) -> Iterator[str]:
    """The files that the user has listed with --files. A folder stands for all files in it."""
    for path in map(os.path.abspath, paths):
        if not os.path.exists(path):
            raise RefusedError(f'cannot ship {path}: there is no such file; check --files')
        if os.path.isdir(path):
            yield from _files_in(path)
        else:
            yield path


def _is_in(path: str, folder: str) -> bool:
    return path.startswith(os.path.join(folder, ''))


def _is_own(path: str) -> bool:
    """Whether a file is the user's: not bytecode, and not part of Python or of an installed library."""
    is_in_user_folder = is_user_file(f'{path}.py')  # it accepts only the names of Python files
    return is_in_user_folder and not path.endswith('.pyc') and os.path.isfile(path)


def _modules_in(folder: str) -> Iterator[str]:
    """All modules and packages in a folder, because a step may import them later."""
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
