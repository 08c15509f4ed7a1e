"""Runs a graph on Apache Spark, for bounded input. Only `driver` and `storage` need PySpark.

Spark reads the files, shuffles between the planner's parts and writes the results. Each of its tasks loads the user's
file again and runs the package's own operators, so every step has one implementation.
"""


class SparkError(Exception):
    """Ends the run with a message for the user."""

    exit_code = 1


class RefusedError(SparkError):
    """The job cannot run on Spark, and nothing has been written."""

    exit_code = 2
