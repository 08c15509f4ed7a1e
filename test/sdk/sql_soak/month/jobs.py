"""The application and its backfill: the commands that a user would give them, and their outputs."""

from __future__ import annotations

import json
import re
import shutil
import sqlite3
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from followed import ROOT, Job

from .edits import Edit
from .oracle import Row, Tables
from .servers import ARCHIVE, Topics
from .traffic import PLANS
from .usage import Usage

HERE = Path(__file__).parent


class EditedJob(Job):
    patience_seconds = 900  # the backfill has no result until it has read the archive

    def __init__(self, executable: str, folder: Path, topics: Topics) -> None:
        options = ['--env', f'KAFKA=kafka://{topics.address}', '--env', f'ARCHIVE=s3://{ARCHIVE}', '--emit', 'rows']
        super().__init__(executable, folder, folder.name, 'results.jsonl', options, is_strict=False)
        folder.mkdir()
        self._file = Path(shutil.copy(HERE / f'{folder.name}.sql', folder))
        self._topics = topics
        self.usage = Usage()

    def watch_until(self, condition: Callable[[], bool], what: str) -> None:
        def check() -> bool:
            self.usage.sample(self._process.pid)
            return condition()

        self.wait_until(check, what, 0.2)

    def await_offsets(self, total: int, topic: str = 'events') -> None:
        what = f'{self._name} to read {total} messages of {topic}'
        self.watch_until(lambda: self._topics.progress(self._name, topic) >= total, what)

    def crash(self, after_seconds: float) -> None:
        time.sleep(after_seconds)  # varies the moment of the fault
        self.usage.sample(self._process.pid)
        self.kill()

    def edit(self, edit: Edit, crash_after_seconds: float | None = None) -> None:
        """After a crash, the user repeats the command, whether or not it had succeeded, and starts the job again."""
        self._file.write_text(edit.applied_to(self._file.read_text()))
        update = ['update', self._name, '--from-now', *(['--keep-state'] if edit.is_correction else [])]
        if crash_after_seconds is None:
            self.command(*update)
            return
        with ThreadPoolExecutor(1) as pool:
            pool.submit(self.command, *update)
            self.crash(crash_after_seconds)
        self.command(*update)
        known = len(self._log())
        self.start()
        self.watch_until(lambda: 'resumed at' in self._log()[known:], 'the job to resume')

    def _log(self) -> str:
        return (self._folder / 'run.log').read_text()

    def has_results(self) -> bool:
        path = self._folder / self._sink
        return path.exists() and path.stat().st_size > 0

    def _lines(self, name: str, *columns: str) -> Counter[Row]:
        with open(self._folder / name) as file:
            return Counter(tuple(map(json.loads(line).get, columns)) for line in file)

    def _letters(self) -> Counter[Row]:
        letters = json.loads(self.command('dlq', 'show', self._name, '--json'))
        return Counter((letter['input'].partition(':')[0],) for letter in letters if not letter['retried'])


class App(EditedJob):
    def __init__(self, executable: str, folder: Path, topics: Topics) -> None:
        super().__init__(executable, folder, topics)
        plans = ''.join(f'{visitor},{plan}\n' for visitor, plan in PLANS.items())
        (folder / 'plans.csv').write_text(f'visitor,plan\n{plans}')

    def await_total(self, events: int) -> None:
        def has_total() -> bool:
            ((total,),) = self._select('app.db', 'total(n) FROM totals')
            return total >= events

        self.watch_until(lambda: ('totals',) in self._select('app.db', 'name FROM sqlite_schema'), 'the first totals')
        self.watch_until(has_total, f'a total of {events} events')

    def resume_as_advised(self) -> None:
        """Only a declaration turns stored numbers into text, so the job stops and asks for it."""
        self._process.wait(self.patience_seconds)
        advice = re.search(r'resume with (--types) (\S+) to keep', self._log())
        if advice is None:
            raise self._exited()
        self._options += advice.groups()
        self.start()

    def tables(self) -> Tables:
        read_archive = [ROOT / 'test/servers/lake-tools.sh', 'run', HERE / 'read_archive.py', ARCHIVE]
        return {
            'archive': Counter(tuple(json.loads(line)) for line in subprocess.check_output(read_archive).splitlines()),
            'late': self._lines('late.jsonl', 'id'),
            'dead letters': self._letters(),
            'totals': self._select('app.db', 'plan, version, n, cents, mean FROM totals'),
            'kinds': self._select('kinds.db', 'kind, n FROM kinds'),
            'sdks': self._select('app.db', 'sdk, n FROM sdks'),
            'refunds': self._select('app.db', 'n, cents FROM refunds'),
            'funnel': self._lines('funnel.jsonl', 'hour', 'viewers', 'buyers', 'carts'),
            'sessions': self._lines(self._sink, 'visitor', 'began', 'length', 'cents'),
        }

    def _select(self, file: str, query: str) -> Counter[Row]:
        with closing(sqlite3.connect(self._folder / file, self.patience_seconds)) as database:
            return Counter(database.execute(f'SELECT {query}'))


class Backfill(EditedJob):
    def tables(self) -> Tables:
        days = self._lines(self._sink, 'day', 'build', 'n', 'cents', 'load', 'largest')
        return {'days': days, 'dead letters': self._letters()}
