"""SQL whose results stay correct as the data changes. See README.md; `api.py` is the public module."""
