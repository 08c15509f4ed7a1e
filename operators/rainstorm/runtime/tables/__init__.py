"""Runs Python steps over a table, whose rows may change or go.

Between the first operator and the last, each record is a *group*: the key of one row of the table, and all that this
row has become so far. A step maps each row of a group, and a deleted or failed row has an empty group:

    rows.py      {'op': 'update', 'after': doc}  ->  ('a.md', [doc])
    steps.py                                         ('a.md', [chunk, chunk])
    outputs.py   compares that with the stored group of 'a.md', and emits the difference

No function is therefore called to withdraw a result, and none needs to be deterministic. All of it runs in one process.
"""
