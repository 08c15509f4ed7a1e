"""Runs a `Source` or a `Sink` for the engine, in a process of its own. `native-proto/batch.md` has the frames."""
