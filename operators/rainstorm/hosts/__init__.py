"""The three ways to run a graph: under the engine, under plain Python, and in a test."""

import sys

# Records are many, short-lived and never in a cycle. By default, the collector takes a tenth of the time.
YOUNG_OBJECTS = 100_000
# How long the thread that reads frames may have to wait for its turn: much less than a batch takes.
SWITCH_SECONDS = 0.0005


def switch_threads_often() -> None:
    sys.setswitchinterval(SWITCH_SECONDS)
