"""Keeps some columns of every value, as a CSV line.

    project.py [--key COLUMN] COLUMN [COLUMN ...]      numbers, counted from 0, or names

Values are lines of CSV, or JSON objects, whose members have names (`country`, `geo.country`). With
--key the text of that column becomes the key: `project.py --key country country amount`. Quotes are
understood (`"a, b",c` has two columns) and written where they are needed. A column that a value does
not have is empty.
"""
import csv
import io
import sys

from rainstorm_fields import field, parse, text

args = sys.argv[1:]
key_column = None
if args[:1] == ['--key']:
    key_column = field(args[1]) if len(args) > 1 else None
    args = args[2:]
if not args or any(arg == '' or arg.startswith('-') for arg in args):
    sys.exit('usage: project.py [--key COLUMN] COLUMN [COLUMN ...]   '
             '(field names or zero-based column numbers)')
columns = [field(arg) for arg in args]


def csv_line(fields):
    out = io.StringIO()
    csv.writer(out, lineterminator='').writerow(fields)
    return out.getvalue()


while True:
    key_line = sys.stdin.readline()
    if not key_line:
        break  # no more input
    key = key_line.rstrip('\n')[len('key: '):]
    value = sys.stdin.readline().rstrip('\n')[len('value: '):]

    record = parse(value)
    if key_column is not None:
        key = text(record, key_column)
    line = csv_line([text(record, column) for column in columns])
    sys.stdout.write(f'forward\nkey: {key}\nvalue: {line}\n')
    sys.stdout.flush()
