"""What a program needs to declare a query, without the compiler that `api.py` loads.

The engine inspects a job's sources once the program has declared them, and the compiler loads meanwhile.
"""

from .compile.csv_options import CSV_OPTIONS, check_date_formats, settled_csv_options
from .compile.outline import Outline, is_row_by_row, outline_of
from .compile.places import find_place
from .compile.time_zones import time_zone_named
from .duckdb.errors import LibraryError, Place, SqlError, at_place
from .duckdb.text import default_alias
from .plan import Spelling
from .script.loads import Load

__all__ = [
    'CSV_OPTIONS',
    'LibraryError',
    'Load',
    'Outline',
    'Place',
    'Spelling',
    'SqlError',
    'at_place',
    'check_date_formats',
    'default_alias',
    'find_place',
    'is_row_by_row',
    'outline_of',
    'settled_csv_options',
    'time_zone_named',
]
