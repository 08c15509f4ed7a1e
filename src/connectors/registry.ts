/** Every connector to an external system. A new one needs its folder, a line here and a manual page. */

import type { Connector } from './connector.ts';
import { fileTableConnector } from './file-tables/local-connector.ts';
import { httpConnector } from './http/http-connector.ts';
import { kafkaConnector } from './kafka/kafka-connector.ts';
import { folderConnector } from './parts/folder-connector.ts';
import { postgresConnector } from './postgres/postgres-connector.ts';
import { functionConnector } from './python/function-connector.ts';
import { objectTableConnector } from './s3/object-table.ts';
import { s3Connector } from './s3/s3-connector.ts';
import { sqliteConnector } from './sqlite/sqlite-connector.ts';

export const connectors: readonly Connector[] = [
  kafkaConnector,
  httpConnector,
  postgresConnector,
  s3Connector,
  sqliteConnector,
  functionConnector,
  folderConnector,
  fileTableConnector,
  objectTableConnector,
];
