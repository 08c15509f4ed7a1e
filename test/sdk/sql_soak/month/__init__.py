"""The parts of the soak in `second_month.py`."""
