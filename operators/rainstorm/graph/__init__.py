"""The dataflow graph that a file declares, and its plan. Nothing here processes records."""
