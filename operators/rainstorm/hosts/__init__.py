"""The three ways to run a graph: under the engine, under plain Python, and in a test."""

# Records are many, short-lived and never in a cycle. By default, the collector takes a tenth of the time.
YOUNG_OBJECTS = 100_000
