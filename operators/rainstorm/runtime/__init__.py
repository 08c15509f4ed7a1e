"""Runs one part of a graph in one process. Hosts feed it records and take its results.

Operators push chunks of records downstream, each followed by a watermark: a promise that no later record has an
earlier time. Timed streams are sorted, and an operator emits each result at the time that caused it, so watermarks
pass through windows, joins and timers unchanged. Results never depend on where a chunk ends.
"""
