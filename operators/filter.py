"""Keeps the tuples whose value contains a text.

    filter.py PATTERN
    filter.py --regex PATTERN      PATTERN is a Python regular expression, found anywhere
"""
import sys

args = sys.argv[1:]
use_regex = args[:1] == ['--regex']
if use_regex:
    args = args[1:]
if len(args) != 1:
    sys.exit('usage: filter.py [--regex] PATTERN')
pattern = args[0]
if use_regex:
    import re  # here, since it takes half as long to load as Python takes to start

    pattern = re.compile(pattern)


def matches(value):
    return pattern.search(value) is not None if use_regex else pattern in value


while True:
    key_line = sys.stdin.readline()
    if not key_line:
        break  # no more input
    value = sys.stdin.readline().rstrip('\n')[len('value: '):]

    if matches(value):
        sys.stdout.write(f'forward\n{key_line}value: {value}\n')
    else:
        sys.stdout.write('filter\n')
    sys.stdout.flush()
