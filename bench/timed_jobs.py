"""What the benchmarks share that compare jobs by their CPU time."""

from __future__ import annotations

import argparse
import os
import resource
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

POLL_SECONDS = 0.1


def without_rest(executable: str) -> list[str]:
    """The options with which a query flushes each change at once. Earlier releases always do."""
    usage = subprocess.run([executable, 'run', '--help'], capture_output=True, text=True, check=True).stdout
    return ['--freshness', '0'] if '--freshness' in usage else []


def parser_with_executable(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('executable', type=os.path.abspath)
    return parser


def cpu_seconds(command: Sequence[str], folder: Path, is_done: Callable[[], bool] | None = None) -> float:
    """The time of all processes of a job, which is interrupted once it `is_done`. Exits if the job fails."""
    before = _children_seconds()
    with open(folder / 'log', 'wb') as log:
        with subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stderr=log) as job:
            while is_done is not None and job.poll() is None:
                if is_done():
                    job.send_signal(signal.SIGINT)
                    break
                time.sleep(POLL_SECONDS)
    if job.returncode:
        raise SystemExit((folder / 'log').read_text())
    return _children_seconds() - before


def _children_seconds() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
