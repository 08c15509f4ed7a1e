"""Finds fields in a value: columns of a CSV line, members of a JSON object or array.

    from rainstorm_fields import field, parse, text

    record = parse('{"geo": {"country": "DE"}, "amount": 1.50}')
    text(record, 'geo.country')        # 'DE'
    text(record, 'amount')             # '1.50': numbers keep the text that they have
    text(parse('DE,"1,50"'), 1)        # '1,50': columns are counted from 0
    text(record, 'contry')             # '', or what is given as the third argument
    field('7'), field('country')       # 7 and 'country', as `text` wants them

Every script that RainStorm runs can import this file. It finds what `keyBy` of a job file finds. A
text is one line: one with a line break inside is given as a JSON string, "a\\nb" with its quotes, and so
is one that looks like that already.
"""
import csv
import json
import re
import sys

csv.field_size_limit(sys.maxsize)


class Number(str):
    """A number of a JSON value, as it was written."""


decode = json.JSONDecoder(parse_float=Number, parse_int=Number, parse_constant=Number).decode
# Halves of a character that was cut in two: the bytes that UTF-8 would have for them are written.
HALVES = re.compile('[\ud800-\udbff\udc00-\udc7f\udd00-\udfff]')


def field(argument):
    """A column number or a name, from an argument of a script."""
    return int(argument) if argument.isascii() and argument.isdigit() else argument


def parse(value):
    """The fields of a value: a list, or a dictionary of names."""
    if value[:1] in ('{', '['):
        try:
            return decode(value)
        except (ValueError, RecursionError):
            pass  # a line of CSV that begins with a bracket
    return next(csv.reader([value]), [])


def text(record, name, missing=''):
    """The text of one field, on one line; `missing` if there is none."""
    try:
        found = find(record, name)
    except LookupError:
        return missing
    if not isinstance(found, str):
        return compact(found)
    if found.isprintable() and found[:1] != '"':
        return found
    found = HALVES.sub(lambda half: half[0].encode('utf-8', 'surrogatepass')
                       .decode('utf-8', 'surrogateescape'), found)
    looks_escaped = len(found) > 1 and found[0] == found[-1] == '"' and '\\n' in found
    return json.dumps(found, ensure_ascii=False) if looks_escaped or '\n' in found else found


def find(record, name):
    if isinstance(name, int):
        return (list(record.values()) if isinstance(record, dict) else record)[name]
    while isinstance(record, dict):
        if name in record or '.' not in name:
            return record[name]
        outer, name = name.split('.', 1)
        record = record[outer]
    raise KeyError(name)


def compact(value):
    """A part of a JSON value as JSON without blanks."""
    if isinstance(value, dict):
        return '{' + ','.join(compact(name) + ':' + compact(value[name]) for name in value) + '}'
    if isinstance(value, list):
        return '[' + ','.join(map(compact, value)) + ']'
    return value if isinstance(value, Number) else json.dumps(value, ensure_ascii=False)
