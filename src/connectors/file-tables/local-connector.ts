/** `files()` of Python and SQL, which declares a local source as `files:PATH`. */
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import * as z from 'zod';
import { fault, present } from '../../core/index.ts';
import { parseDuration, type SourceSpec } from '../../job/index.ts';
import type { Connector, ConnectorContext, SourceConnector } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { duration } from '../parts/part-options.ts';
import { fixedFolder, hasWildcards } from '../paths/file-pattern.ts';
import { outputMatcher } from '../sets/list-files.ts';
import { rowOptions } from './file-rows.ts';
import { FileTable } from './file-table.ts';
import { fileTableSource } from './file-table-source.ts';
import { type LocalSelection, LocalStore } from './local-store.ts';

const localOptions = z.strictObject({
  ...rowOptions,
  settle: duration.default('250ms').describe('a duration such as 5s'),
});

const localSource: SourceConnector<z.output<typeof localOptions>, LocalSelection> = {
  ...fileTableSource,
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

export const fileTableConnector: Connector = {
  kind: 'files',
  schemes: ['files'],
  source: localSource,
};
