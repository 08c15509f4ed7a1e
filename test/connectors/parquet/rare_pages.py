"""Writes valid files whose large row group DuckDB cannot decode: FOLDER. Each has the numbers below 20,000 in `n`."""

import struct
import sys
import zlib
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

NUMBERS = range(20_000)
HAS_NAME = 8
folder = Path(sys.argv[1])

decimals = pa.table({'n': pa.array(map(Decimal, NUMBERS), pa.decimal128(9, 0))})
pq.write_table(decimals, folder / 'split.parquet', use_dictionary=False, use_byte_stream_split=True)

# Stronger compression makes room for a file name in the gzip header of the only page.
texts = pa.table({'n': [f'{n:060}' for n in NUMBERS]})
named = folder / 'named.parquet'
options = {'use_dictionary': False, 'write_statistics': False, 'data_page_size': 1 << 26, 'write_batch_size': 1 << 20}
pq.write_table(texts, named, compression='gzip', compression_level=1, **options)
file = named.read_bytes()
start = file.index(b'\x1f\x8b\x08')
end = len(b'PAR1') + pq.read_metadata(named).row_group(0).column(0).total_compressed_size
page = zlib.decompress(file[start:end], wbits=31)
header = struct.pack('<3sB6x', b'\x1f\x8b\x08', HAS_NAME)
rest = b'\0' + zlib.compress(page, 9, wbits=-15) + struct.pack('<II', zlib.crc32(page), len(page))
name = b'p' * (end - start - len(header) - len(rest))
named.write_bytes(file[:start] + header + name + rest + file[end:])
assert pq.read_table(named).equals(texts)
print('null')
