"""Opens pyiceberg's catalog, with timeouts and with durable local files."""

from __future__ import annotations

import io
import os
from typing import Any

from pyiceberg.catalog import load_catalog
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.io.pyarrow import PyArrowFile, PyArrowFileIO
from requests.adapters import HTTPAdapter

from rainstorm.connectors import Context

from .._lake.local import sync_files
from .._lake.s3 import TIMEOUT_SECONDS, s3_settings
from .address import Address

_PROPERTY_NAMES = {
    'endpoint': 's3.endpoint',
    'region': 's3.region',
    'keyId': 's3.access-key-id',
    'secret': 's3.secret-access-key',
    'token': 's3.session-token',
}


def open_catalog(address: Address, context: Context) -> Any:
    options = context.options
    name = options['catalogName'] or 'default'
    given = {
        **{_PROPERTY_NAMES[name]: value for name, value in s3_settings(options).items()},
        's3.request-timeout': str(TIMEOUT_SECONDS),
        'py-io-impl': f'{__name__}.{DurableFileIO.__name__}',
        'warehouse': address.warehouse,
        'token': options['catalogToken'],
        'credential': options['credential'],
        'scope': options['scope'],
    }
    properties = {name: value for name, value in given.items() if value}
    if address.rest_url is not None:
        return _RestCatalog(name, uri=address.rest_url, **properties)
    if address.database is None:
        return load_catalog(name, **properties)
    from pyiceberg.catalog.sql import SqlCatalog  # SQLAlchemy takes long to import

    os.makedirs(os.path.dirname(address.database), exist_ok=True)
    return SqlCatalog(name, uri=f'sqlite:///{address.database}', **properties)


class _RestCatalog(RestCatalog):  # type: ignore[misc]
    def _config_headers(self, session: Any) -> None:
        """Each session passes through here before its first request."""
        super()._config_headers(session)
        for scheme in ('http://', 'https://'):
            session.mount(scheme, _TimedAdapter())


class _TimedAdapter(HTTPAdapter):  # type: ignore[misc]
    def send(self, request: Any, **settings: Any) -> Any:
        return super().send(request, **{**settings, 'timeout': TIMEOUT_SECONDS})


class DurableFileIO(PyArrowFileIO):  # type: ignore[misc]
    """Syncs each local file when it is closed, so that a commit never names a file that a power failure can lose."""

    def new_output(self, location: str) -> Any:
        scheme, netloc, path = self.parse_location(location, self.properties)
        if scheme != 'file':
            return super().new_output(location)
        return _DurableFile(location, path, self.fs_by_scheme(scheme, netloc))


class _DurableFile(PyArrowFile):  # type: ignore[misc]
    def create(self, overwrite: bool = False) -> Any:
        os.makedirs(os.path.dirname(self._path), exist_ok=True)
        return _SyncedWriter(io.FileIO(self._path, 'w' if overwrite else 'x'))


class _SyncedWriter(io.BufferedWriter):
    def close(self) -> None:
        was_open = not self.closed
        super().close()
        if was_open:
            sync_files([self.name])
