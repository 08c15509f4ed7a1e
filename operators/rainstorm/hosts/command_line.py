"""Reads the command line of `python3 job.py [FILE ...] [-o OUTPUT]`. A program may have options of its own instead."""

from __future__ import annotations

import os
import sys

from .._encoding import Unreadable
from .._warnings import warn

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ..graph.graph import Graph

STDIN = '-'
_OUTPUT_OPTIONS = ('-o', '--output')


def apply_command_line(graph: Graph, files: Sequence[str]) -> Sequence[str]:
    """Returns the input files, and gives the output to the sink without a path. `files` are those of `run()`."""
    words = sys.argv[1:]
    if not files and any(source.path is None for source in graph.sources):
        return _only_files(_without_output(graph, words))
    if any(parser in sys.modules for parser in ('argparse', 'click', 'optparse')):
        return files
    paths = [source.path or '' for source in graph.sources] + [sink.path or '' for sink in graph.sinks]
    place = _place_of_output(graph, words)
    if place is not None and words[place + 1] not in paths:
        problem = f'run() ignores {words[place]} in a program that names its own input'
        warn('output', f'{problem}; write run(output=...), or use `rainstorm run {sys.argv[0]}`')
    if files or _first_option(words):
        return files
    return [word for word in words if not any(word == path if os.path.isfile(word) else word in path for path in paths)]


def _first_option(words: Sequence[str]) -> str | None:
    return next((word for word in words if word.startswith('-') and word != STDIN), None)


def _place_of_output(graph: Graph, words: Sequence[str]) -> int | None:
    if all(sink.path is not None for sink in graph.sinks):
        return None
    return next((place for place, word in enumerate(words[:-1]) if word in _OUTPUT_OPTIONS), None)


def _without_output(graph: Graph, words: list[str]) -> list[str]:
    place = _place_of_output(graph, words)
    if place is None:
        return words
    output = words[place + 1]
    if not output or any(sink.path == output for sink in graph.sinks):
        raise Unreadable(f'cannot write the results to {output!r}; pass {words[place]} a path that no other sink has')
    if output not in ('-', '/dev/stdout'):
        next(sink for sink in graph.sinks if sink.path is None).path = output
    return words[:place] + words[place + 2 :]


def _only_files(words: list[str]) -> list[str]:
    option = _first_option(words)
    if option is not None and not os.path.exists(option):
        raise Unreadable(
            f'cannot tell which arguments are input files, because {option} is an option; '
            f'use `rainstorm run {sys.argv[0]}` for the options of RainStorm. With options of your own, '
            "pass the files to run(), as in run(*args.files), or write run('-') to read stdin"
        )
    return words
