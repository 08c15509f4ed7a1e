"""The parts of `route_gains.py`."""
