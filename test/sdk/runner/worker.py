"""Answers each line of JSON on stdin with one on stdout (../python-workers.ts)."""

import json
import os
import sys
import tempfile

from .database_pool import open_for_children
from .modules import run_and_exit
from .sql_case import outcome_of


def serve():
    for request in map(json.loads, sys.stdin):
        answer = run_forked(request['path']) if request['kind'] == 'module' else outcome_of(request['run'])
        print(json.dumps(answer), flush=True)


def run_forked(path):
    """Runs a module in a child process, so that it cannot affect the next. Its CPU time includes its subprocesses."""
    open_for_children()
    with tempfile.TemporaryFile() as output, open(os.devnull) as no_input:
        child = os.fork()
        if child == 0:
            for descriptor, file in enumerate((no_input, output, output)):
                os.dup2(file.fileno(), descriptor)
            run_and_exit(path)
        _, status, usage = os.wait4(child, 0)
        output.seek(0)
        return {
            'code': os.waitstatus_to_exitcode(status),
            'output': output.read().decode(errors='replace'),
            'cpuSeconds': usage.ru_utime + usage.ru_stime,
        }
