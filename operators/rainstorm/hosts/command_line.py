"""Reads the command line of `python3 job.py [FILE ...] [-o OUTPUT]`. A program may have options of its own instead."""

from __future__ import annotations

import os
import sys

from .._encoding import Unreadable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ..graph.graph import Graph

STDIN = '-'
USAGE_ERROR = 2
OVERWRITE = '--overwrite'
_OUTPUT_OPTIONS = ('-o', '--output')


def apply_command_line(graph: Graph, files: Sequence[str]) -> Sequence[str]:
    """Returns the input files, and gives the output to the sink without a path. `files` are those of `run()`."""
    words = [word for word in take_limit(graph, sys.argv[1:]) if word != OVERWRITE]
    if not files and any(source.path is None for source in graph.sources):
        return _only_files(_without_output(graph, words))
    refuse_ignored_output(graph)
    if files or _has_parser() or _first_option(words):
        return files
    paths = _paths_of(graph)
    return [word for word in words if not any(word == path if os.path.isfile(word) else word in path for path in paths)]


def refuse_ignored_output(graph: Graph) -> None:
    """For a program that names its own input. It may also have read the option itself."""
    output, _ = _split_output(sys.argv[1:])
    if output is not None and not _has_parser() and not any(output in path for path in _paths_of(graph)):
        problem = '-o does not apply to a program that names its own input'
        remedy = f'write run(output=...), or end with run() and use `rainstorm run {sys.argv[0]}`'
        print(f'{problem}; {remedy}', file=sys.stderr)
        sys.exit(USAGE_ERROR)


def take_limit(graph: Graph, words: list[str]) -> list[str]:
    """Gives the graph the value of `--max-dead-letters`, and returns the other words."""
    for place, word in enumerate(words):
        option, equals, value = word.partition('=')
        if option != '--max-dead-letters':
            continue
        value = value if equals else ''.join(words[place + 1 : place + 2])
        if not value.isdecimal():
            raise Unreadable('--max-dead-letters must be a whole number')
        graph.max_dead_letters = int(value)
        return words[:place] + words[place + (1 if equals else 2) :]
    return words


def _has_parser() -> bool:
    return any(parser in sys.modules for parser in ('argparse', 'click', 'docopt', 'getopt', 'optparse'))


def _paths_of(graph: Graph) -> list[str]:
    return [source.path or '' for source in graph.sources] + [sink.path or '' for sink in graph.sinks]


def _first_option(words: Sequence[str]) -> str | None:
    return next((word for word in words if word.startswith('-') and word != STDIN), None)


def _split_output(words: list[str]) -> tuple[str | None, list[str]]:
    """The value of `-o`, and the other words."""
    for place, word in enumerate(words):
        if word.startswith('--output='):
            return word.partition('=')[2], words[:place] + words[place + 1 :]
        if word in _OUTPUT_OPTIONS and place + 1 < len(words):
            return words[place + 1], words[:place] + words[place + 2 :]
    return None, words


def _without_output(graph: Graph, words: list[str]) -> list[str]:
    output, others = _split_output(words)
    unnamed = next((sink for sink in graph.sinks if sink.path is None), None)
    if output is None or unnamed is None:
        return words
    if not output or any(sink.path == output for sink in graph.sinks):
        raise Unreadable(f'cannot write the results to {output!r}; pass -o a path that no other sink has')
    if output not in ('-', '/dev/stdout'):
        unnamed.path = output
    return others


def _only_files(words: list[str]) -> list[str]:
    option = _first_option(words)
    if option is not None and not os.path.exists(option):
        raise Unreadable(
            f'cannot tell which arguments are input files, because {option} is an option; '
            f'use `rainstorm run {sys.argv[0]}` for the options of RainStorm. With options of your own, '
            "pass the files to run(), as in run(*args.files), or write run('-') to read stdin"
        )
    return words
