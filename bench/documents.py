"""Keeps an index of documents current: the first load against Pathway, one edit, and an idle folder.

    dist/sql-peers/bin/python bench/documents.py bin/rainstorm [load] [edit] [idle]

`load` needs Pathway (`sh bench/sql-peers/install.sh`). Each figure is printed only if its results are right. The
function that stands for the model is cheap, so this measures the engines, and no model.
"""

from __future__ import annotations

import argparse
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from statistics import median

from process_usage import cpu_seconds_of, process_tree

PARAGRAPHS = 5
EDITS = 15
DEADLINE_SECONDS = 600
JOB = """import rainstorm

docs = rainstorm.files('docs/*.md', follow={follow})

@docs.transform
def chunks(doc):
    for n, text in enumerate(doc['text'].split('\\n\\n')):
        yield {{'path': doc['path'], 'n': n, 'text': text}}

@docs.batch(cache='text')
def embed(rows):
    with open({calls!r}, 'a') as calls:
        print(len(rows), file=calls)
    return [{{**row, 'vector': len(row['text'])}} for row in rows]

docs.to({sink!r}, key=['path', 'n'])
rainstorm.run()
"""

Chunk = tuple[str, int, str, int]


def paragraphs_of(number: int, count: int) -> list[str]:
    return [f'Paragraph {n} of document {number}.' + ' Some words.' * (20 + number % 7) for n in range(count)]


@contextmanager
def folder_of(documents: int, paragraphs: int, *, follow: bool, sink: str) -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        (work / 'docs').mkdir()
        for number in range(documents):
            (work / f'docs/{number}.md').write_text('\n\n'.join(paragraphs_of(number, paragraphs)))
        (work / 'index.py').write_text(JOB.format(follow=follow, sink=sink, calls=str(work / 'calls')))
        yield work


def expected_chunks(documents: int) -> list[Chunk]:
    return sorted(
        (f'{number}.md', n, text, len(text))
        for number in range(documents)
        for n, text in enumerate(paragraphs_of(number, PARAGRAPHS))
    )


def timed_load(command: list[str], work: Path, output: str, documents: int) -> float:
    start = time.monotonic()
    subprocess.run(command, cwd=work, check=True, env={**os.environ, 'PATHWAY_THREADS': '2'})
    seconds = time.monotonic() - start
    rows = map(json.loads, (work / output).read_text().splitlines())
    found = sorted((Path(row['path']).name, row['n'], row['text'], row['vector']) for row in rows)
    if found != expected_chunks(documents):
        sys.exit(f'{output} does not have each chunk once')
    return seconds


def load(executable: str, options: argparse.Namespace) -> None:
    peer = [sys.executable, str(Path(__file__).resolve().parent / 'sql-peers/pathway_documents.py')]
    ours, theirs = [], []
    for _ in range(options.rounds):
        with folder_of(options.documents, PARAGRAPHS, follow=False, sink='ours.jsonl') as work:
            theirs.append(timed_load(peer, work, 'theirs.jsonl', options.documents))
            ours.append(timed_load([executable, 'run', 'index.py', '--silent'], work, 'ours.jsonl', options.documents))
    times = f'RainStorm {median(ours):.2f} s, Pathway {median(theirs):.2f} s'
    print(f'load of {options.documents:,} documents: {times}, {median(theirs) / median(ours):.2f} times as fast')


def wait_for(is_done: Callable[[], bool], job: subprocess.Popen[bytes], pause: float) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not is_done():
        if job.poll() is not None or time.monotonic() > deadline:
            sys.exit('the table has not got its rows')
        time.sleep(pause)


def query(work: Path, text: str) -> list[tuple[object, ...]]:
    """Empty while there is no table."""
    with closing(sqlite3.connect(work / 'index.db', timeout=DEADLINE_SECONDS)) as db:
        has_table = db.execute("SELECT 1 FROM sqlite_schema WHERE name = 'chunks'").fetchall()
        return db.execute(text).fetchall() if has_table else []


@contextmanager
def indexed(executable: str, documents: int, paragraphs: int) -> Iterator[tuple[Path, subprocess.Popen[bytes]]]:
    """A followed job that has caught up."""
    with folder_of(documents, paragraphs, follow=True, sink='sqlite:index.db/chunks') as work:
        job = subprocess.Popen([executable, 'run', 'index.py', '--silent'], cwd=work)
        try:
            wait_for(lambda: query(work, 'SELECT count(*) FROM chunks') == [(documents * paragraphs,)], job, 0.5)
            yield work, job
        finally:
            job.terminate()
            job.wait()


def timed_edit(work: Path, job: subprocess.Popen[bytes], number: int) -> float:
    texts = [*paragraphs_of(number, PARAGRAPHS)[:-2], f'A new ending for {number}.']
    rows = f"SELECT text FROM chunks WHERE path = 'docs/{number}.md' ORDER BY n"
    start = time.monotonic()
    (work / f'docs/{number}.md').write_text('\n\n'.join(texts))
    wait_for(lambda: query(work, rows) == [(text,) for text in texts], job, 0.005)
    return time.monotonic() - start


def edit(executable: str, options: argparse.Namespace) -> None:
    with indexed(executable, options.documents, PARAGRAPHS) as (work, job):
        (work / 'calls').write_text('')
        seconds = [timed_edit(work, job, number) for number in range(EDITS)]
        if (embedded := sum(map(int, (work / 'calls').read_text().split()))) != EDITS:
            sys.exit(f'{embedded} texts were embedded, but only {EDITS} were new')
    times = f'median {median(seconds):.2f} s, worst {max(seconds):.2f} s'
    print(f'{EDITS} edits among {options.documents:,} documents: {times}; only the new texts were embedded')


def idle(executable: str, options: argparse.Namespace) -> None:
    with indexed(executable, options.idle_files, 1) as (work, job):
        processes = process_tree(job.pid)
        before = cpu_seconds_of(processes)
        time.sleep(options.idle_seconds)
        share = (cpu_seconds_of(processes) - before) / options.idle_seconds
        timed_edit(work, job, 0)  # it must still be watching
    print(f'{options.idle_files:,} idle files: {share:.1%} of a core over {options.idle_seconds} s')


def main() -> None:
    parts = {'load': load, 'edit': edit, 'idle': idle}
    parser = argparse.ArgumentParser()
    parser.add_argument('executable')
    parser.add_argument('parts', nargs='*', choices=list(parts))
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--documents', type=int, default=10_000)
    parser.add_argument('--idle-files', type=int, default=100_000)
    parser.add_argument('--idle-seconds', type=int, default=300, help='long enough to include a listing')
    options = parser.parse_args()
    for name in options.parts or parts:
        parts[name](os.path.abspath(options.executable), options)


if __name__ == '__main__':
    main()
