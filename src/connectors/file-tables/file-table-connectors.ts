/** `files()` of Python and SQL, which declares its source as `files:PATH` or `files+s3://BUCKET/KEY`. */
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import * as z from 'zod';
import { fault, present } from '../../core/index.ts';
import { parseDuration, type SourceSpec } from '../../job/index.ts';
import { AWS_SECRET_VARIABLES } from '../aws/credentials.ts';
import type { MirrorFacts } from '../capabilities/tables.ts';
import { needOfHistory, needsOnlyCurrentRows } from '../changes/need-of-history.ts';
import type { Connector, ConnectorContext, Endpoint, SourceConnector } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { duration } from '../parts/part-options.ts';
import { fixedFolder, hasWildcards } from '../paths/file-pattern.ts';
import { Bucket } from '../s3/bucket.ts';
import { type Selection, selectionOf } from '../s3/find-objects.ts';
import { connectionOptions, parseS3Url } from '../s3/options.ts';
import type { Server } from '../s3/server.ts';
import { outputMatcher } from '../sets/list-files.ts';
import { columnsOf, type RowOptions, rowOptions } from './file-rows.ts';
import { FileTable } from './file-table.ts';
import { type LocalSelection, LocalStore } from './local-store.ts';
import { ObjectStore } from './object-store.ts';

const KEY = ['path'];
const FACTS: MirrorFacts = {
  columns: [],
  omitted: [],
  identity: KEY,
  uniqueKeys: [{ columns: KEY, isDeferrable: false }],
  hasOwnTypes: true,
};

const common = {
  canReread: true,
  table: { mirrorFacts: () => FACTS, canRebuildFrom: needsOnlyCurrentRows, needOfHistory },
  declare: async ({ options }: { options: RowOptions }) => ({
    types: columnsOf(options),
    key: KEY,
  }),
  guarantee(endpoint: Endpoint<RowOptions, SourceSpec>): string {
    if (endpoint.options.envelope || !endpoint.spec.follow) return 'exactly-once';
    throw invalid(endpoint, 'plain rows cannot show that a file is gone; read it with files()');
  },
};

const localOptions = z.strictObject({
  ...rowOptions,
  settle: duration.default('250ms').describe('a duration such as 5s'),
});

const localSource: SourceConnector<z.output<typeof localOptions>, LocalSelection> = {
  ...common,
  options: localOptions,
  editableOptions: ['maxBytes', 'poll', 'settle'],

  async check(context) {
    if (context.isOnCluster)
      throw invalid(context, 'the nodes of a cluster share no folder; put the files into S3');
    context.onAnswer?.(); // there is no server to wait for
    return localSelection(context);
  },

  open(context, task) {
    const { url, options, checked, baseDir, clock, log, signal } = context;
    const settleMs = present(parseDuration(options.settle), 'the schema has checked it');
    const isExcluded = outputMatcher(task.plan.spec);
    const store = { ...checked, url, baseDir, clock, log, settleMs, isExcluded };
    return FileTable.open(task, {
      url,
      options,
      settleMs,
      signal,
      openStore: (changed) => new LocalStore({ ...store, changed }),
    });
  },
};

/** A folder stands for all files below it. */
async function localSelection(
  context: ConnectorContext<object, SourceSpec>,
): Promise<LocalSelection> {
  const path = context.url.slice('files:'.length);
  const statOf = (name: string) => stat(resolve(context.baseDir, name)).catch(() => null);
  const found = await statOf(path);
  if (found?.isDirectory()) return { root: path.replace(/\/*$/, '/'), pattern: '**/*' };
  if (found === null && !hasWildcards(path))
    throw fault('SOURCE_NO_MATCH', { source: path, orOptions: '' });
  const folder = fixedFolder(path);
  const root = folder === '' && !path.startsWith('/') ? '' : `${folder}/`;
  if ((await statOf(root))?.isDirectory()) return { root, pattern: path.slice(root.length) };
  throw failed(context, `the folder ${root} does not exist; create it, or correct the path`);
}

const objectOptions = z.strictObject({ ...rowOptions, ...connectionOptions });

const objectSource: SourceConnector<
  z.output<typeof objectOptions>,
  { readonly server: Server; readonly selection: Selection }
> = {
  ...common,
  options: objectOptions,
  editableOptions: ['maxBytes', 'poll', 'keyId', 'secret', 'token'],

  async check(context) {
    const url = bucketUrl(context);
    const bucket = await Bucket.find({ ...context, url });
    const selection = await selectionOf(bucket, parseS3Url(url).key, 'auto');
    return { server: bucket.server, selection };
  },

  open(context, task) {
    const { url, options, checked, signal } = context;
    const bucket = new Bucket({ ...context, url: bucketUrl(context) }, checked.server);
    const openStore = () => new ObjectStore(bucket, checked.selection);
    return FileTable.open(task, { url, options, settleMs: 0, signal, openStore });
  },
};

function bucketUrl({ url }: { readonly url: string }): string {
  return url.slice('files+'.length);
}

export const fileTableConnector: Connector = {
  kind: 'files',
  schemes: ['files'],
  source: localSource,
};

export const objectTableConnector: Connector = {
  kind: 'objects',
  schemes: ['files+s3'],
  secretVariables: AWS_SECRET_VARIABLES,
  source: objectSource,
};
