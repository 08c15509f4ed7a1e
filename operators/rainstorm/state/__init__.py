"""The keyed store that holds the state of all steps, with its changelog and snapshots."""
