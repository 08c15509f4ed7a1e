"""Which files of a folder a job reads on Spark. The local disk stands in for Hadoop's file system."""

from __future__ import annotations

import importlib
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from rainstorm._files import Format
from rainstorm.spark import RefusedError

SPARK_MODULES = ('py4j', 'py4j.protocol', 'pyspark', 'pyspark.errors', 'pyspark.sql', 'pyspark.sql.types')


class HadoopPath:
    """Serves as Hadoop's Path, FileStatus and URI."""

    def __init__(self, text: str) -> None:
        self.local = Path(text.removeprefix('file:'))
        self.getPath = self.toUri = lambda: self
        self.toString = lambda: f'file:{self.local}'
        self.getName = lambda: self.local.name
        self.getLen = lambda: self.local.stat().st_size
        self.isFile = self.local.is_file
        self.getFileSystem = lambda _: FILE_SYSTEM


FILE_SYSTEM = mock.Mock(
    exists=lambda path: path.local.exists(),
    isDirectory=lambda path: path.local.is_dir(),
    makeQualified=lambda path: path,
    listStatus=lambda path: [HadoopPath(str(entry)) for entry in path.local.iterdir()],
)


def files_read(*names: str) -> list[str]:
    """Those that a Python job reads of a folder with these files."""
    spark: Any = mock.MagicMock()
    spark.sparkContext._jvm.org.apache.hadoop.fs.Path = HadoopPath
    modules = dict.fromkeys(SPARK_MODULES, mock.Mock())
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(sys.modules, modules):
        for name in names:
            Path(folder, name).write_text('id\n1\n')
        storage = importlib.import_module('rainstorm.spark.storage').Storage(spark)
        with mock.patch.object(storage, '_start_of', return_value=b'id\n1'):
            return [Path(file.name).name for file in storage.files(folder, Format('csv'))]


class ListedFiles(unittest.TestCase):
    def test_a_file_that_spark_would_skip_is_refused(self) -> None:
        with self.assertRaisesRegex(RefusedError, r'Spark skips .*/_orders\.csv because of its name'):
            files_read('orders.csv', '_orders.csv')

    def test_hidden_files_and_bookkeeping_are_skipped(self) -> None:
        self.assertEqual(files_read('orders.csv', '_SUCCESS', '.orders.csv.crc'), ['orders.csv'])


if __name__ == '__main__':
    unittest.main()
