/** A folder in S3 as a sink, which holds its parts as objects (`parts/part-writer.ts`). */
import { posix } from 'node:path';
import type { SinkConnector } from '../connector.ts';
import { invalid } from '../external/errors.ts';
import { checkEarlierParts, type EarlierParts } from '../parts/earlier-parts.ts';
import { refuseLaterParts, type SearchedStore } from '../parts/later-parts.ts';
import { checkPartSettings, rollLimits } from '../parts/part-options.ts';
import { PART_PREFIX, type PartStore, type StoredFile } from '../parts/part-store.ts';
import { PartWriter } from '../parts/part-writer.ts';
import { hasRowsOfOtherRun } from '../parts/stored-parts.ts';
import { isPartitionFolder } from '../paths/partitions.ts';
import { Bucket, type Encryption } from './bucket.ts';
import { keyMatcher, prefixOf, selectedObjects } from './find-objects.ts';
import { ObjectInput } from './object-input.ts';
import type { CheckedSource } from './object-list.ts';
import { keyProblem, parseS3Url, type S3SinkOptions, sinkOptions } from './options.ts';
import type { Server } from './server.ts';

/** Room for the name of an object after its folder. */
const NAME_BYTES = 80;

export const s3Sink: SinkConnector<S3SinkOptions, Server & EarlierParts> = {
  options: sinkOptions,
  editableOptions: ['roll', 'widen', 'keyId', 'secret', 'token', 'encryption', 'kmsKey'],
  consentOptions: ['widen'],
  batch: rollLimits,

  guarantee(endpoint) {
    const problem = keyProblem(folderOf(endpoint.url) + PART_PREFIX + 'x'.repeat(NAME_BYTES));
    if (problem !== null)
      throw invalid(endpoint, `the key of an object in it ${problem}; shorten it`);
    const { encryption, kmsKey } = endpoint.options;
    if (kmsKey !== undefined && !encryption?.startsWith('aws:kms'))
      throw invalid(endpoint, 'kmsKey applies only to encryption with KMS; add encryption=aws:kms');
    checkPartSettings(endpoint, 'object');
    return 'exactly-once';
  },

  whyOneWriter({ options, spec }) {
    if (!options.parallel)
      return 'its objects sort in the order of the results; parallel=true gives that up';
    // Each writer would choose the columns and their types from its own results.
    const hasColumns = spec.format === 'parquet' || spec.header !== undefined;
    return hasColumns ? 'all of its objects must agree on their columns' : null;
  },

  async check(context) {
    const { url } = context;
    const bucket = await Bucket.find(context);
    const earlier = await checkEarlierParts(context, new ObjectFolder(bucket, context));
    // Readers of a folder skip this name, in case a server does store it.
    await bucket.checkWritable(`${folderOf(url)}_write-check`, context.options);
    return { ...bucket.server, ...earlier };
  },

  async partReadBy(context, source) {
    const { url, checked, spec } = context;
    const { server, selection } = source.checked as CheckedSource;
    const isSameBucket =
      server.endpoint === checked.endpoint &&
      parseS3Url(source.url).bucket === parseS3Url(url).bucket;
    if (!isSameBucket || spec.again !== 'append') return null;
    const folder = folderOf(url);
    const isSingle = selection.kind === 'object';
    const prefix = isSingle ? selection.object.key : prefixOf(selection);
    if (!folder.startsWith(prefix) && !prefix.startsWith(folder)) return null;
    const isRead = isSingle ? (key: string) => key === prefix : keyMatcher(selection);
    for await (const file of new ObjectFolder(new Bucket(context, checked), context).list()) {
      if (hasRowsOfOtherRun(context, file) && isRead(folder + file.path)) return file.shown;
    }
    return null;
  },

  async open(context, writer) {
    const folder = new ObjectFolder(new Bucket(context, context.checked), context);
    await refuseLaterParts(context, writer, folder);
    return new PartWriter(context, writer, folder);
  },
};

/** A sink's key is always a folder, even if it is called `out.parquet`. */
function folderOf(url: string): string {
  const { key } = parseS3Url(url);
  return `${key}${key === '' || key.endsWith('/') ? '' : '/'}`;
}

class ObjectFolder implements PartStore, SearchedStore {
  readonly noun = 'object';
  readonly #bucket: Bucket;
  readonly #folder: string;
  readonly #encryption: Encryption;

  constructor(bucket: Bucket, { url, options }: { url: string; options: Encryption }) {
    this.#encryption = options;
    this.#bucket = bucket;
    this.#folder = folderOf(url);
  }

  /** The sink may share its prefix with any number of other folders, so only partitions are entered. */
  async *list(): AsyncGenerator<StoredFile> {
    const folder = { kind: 'folder', prefix: this.#folder } as const;
    for await (const objects of selectedObjects(this.#bucket, folder)) {
      for (const object of objects) {
        const { key, size, modifiedMs = 0 } = object;
        const path = key.slice(this.#folder.length);
        const folders = path.split('/');
        const name = folders.pop();
        if (!name?.startsWith(PART_PREFIX) || !folders.every(isPartitionFolder)) continue;
        const open = async (): Promise<ObjectInput> => new ObjectInput(this.#bucket, object);
        yield { path, shown: key, size, modifiedMs, open };
      }
    }
  }

  async hasPart(matches: (name: string) => boolean): Promise<boolean> {
    for await (const { path } of this.list()) {
      if (matches(posix.basename(path))) return true;
    }
    return false;
  }

  pathProblem(path: string): string | null {
    const problem = keyProblem(this.#folder + path);
    return problem === null ? null : `needs a key that ${problem}`;
  }

  create(path: string, content: Buffer<ArrayBuffer>, contentType: string): Promise<void> {
    return this.#bucket.create(this.#folder + path, content, { ...this.#encryption, contentType });
  }

  /** An object is durable once the server has answered. */
  async sync(): Promise<void> {}

  async close(): Promise<void> {
    this.#bucket.close();
  }
}
