"""Finds what a query does with each column, from its syntax alone. `column_uses.py` has the answers."""
