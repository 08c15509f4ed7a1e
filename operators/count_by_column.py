"""Counts how often each value of a column occurs: an aggregate.

    count_by_column.py COLUMN      a number, counted from 0, or a name

Every tuple is answered with the column's text as its key and the running count as its value. Values are
lines of CSV, or JSON objects, whose members have names (`country`, `geo.country`). A value without
that column counts under the empty key. RainStorm sends all tuples of one group to one task.
"""
import sys

from rainstorm_fields import field, parse, text

if len(sys.argv) != 2 or sys.argv[1] == '' or sys.argv[1].startswith('-'):
    sys.exit('usage: count_by_column.py COLUMN   (a field name or a zero-based column number)')
column = field(sys.argv[1])
counts = {}

while True:
    key_line = sys.stdin.readline()
    if not key_line:
        break  # no more input
    value = sys.stdin.readline().rstrip('\n')[len('value: '):]

    group = text(parse(value), column)
    counts[group] = counts.get(group, 0) + 1
    sys.stdout.write(f'forward\nkey: {group}\nvalue: {counts[group]}\n')
    sys.stdout.flush()
