/**
 * `files()` over a bucket, which declares its source as `files+s3://BUCKET/KEY`. An object appears whole, so it needs
 * no time to settle.
 */
import * as z from 'zod';
import { isFault } from '../../core/index.ts';
import { AWS_SECRET_VARIABLES } from '../aws/credentials.ts';
import type { Connector, SourceConnector } from '../connector.ts';
import { rowOptions } from '../file-tables/file-rows.ts';
import type { FileStore, StoredFile } from '../file-tables/file-store.ts';
import { FileTable } from '../file-tables/file-table.ts';
import { fileTableSource } from '../file-tables/file-table-source.ts';
import { Bucket } from './bucket.ts';
import { type Selection, selectedObjects, selectionOf } from './find-objects.ts';
import { connectionOptions, parseS3Url } from './options.ts';
import type { S3Object } from './responses.ts';
import type { Server } from './server.ts';

class ObjectStore implements FileStore {
  readonly #bucket: Bucket;
  readonly #selection: Selection;

  constructor(bucket: Bucket, selection: Selection) {
    this.#bucket = bucket;
    this.#selection = selection;
  }

  async list(): Promise<StoredFile[]> {
    const selection = this.#selection;
    if (selection.kind === 'object') {
      const file = await this.find(this.#bucket.urlOf(selection.object.key));
      return file === null ? [] : [file];
    }
    const pattern = selection.kind === 'folder' ? `${selection.prefix}**/*` : selection.pattern;
    const files: StoredFile[] = [];
    for await (const objects of selectedObjects(this.#bucket, { kind: 'pattern', pattern })) {
      files.push(...objects.map((object) => this.#described(object)));
    }
    return files;
  }

  /** Only a listing has the time of an object. A key precedes all others that begin with it. */
  async find(path: string): Promise<StoredFile | null> {
    const key = this.#keyOf(path);
    for await (const { objects } of this.#bucket.list({ prefix: key, isDeep: true })) {
      if (objects.length > 0) return objects[0].key === key ? this.#described(objects[0]) : null;
    }
    return null;
  }

  async read({ path, size, version }: StoredFile): Promise<Buffer | null> {
    if (size === 0) return Buffer.alloc(0);
    try {
      return await this.#bucket.read({ key: this.#keyOf(path), size, etag: version }, 0, size);
    } catch (error) {
      if (isFault(error, 'SOURCE_CHANGED')) return null;
      throw error;
    }
  }

  close(): void {
    this.#bucket.close();
  }

  #keyOf(path: string): string {
    return path.slice(this.#bucket.urlOf('').length);
  }

  #described({ key, size, etag, modifiedMs = 0 }: S3Object): StoredFile {
    return { path: this.#bucket.urlOf(key), size, modifiedMs, version: etag, isSettled: true };
  }
}

const objectOptions = z.strictObject({ ...rowOptions, ...connectionOptions });

const objectSource: SourceConnector<
  z.output<typeof objectOptions>,
  { readonly server: Server; readonly selection: Selection }
> = {
  ...fileTableSource,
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

export const objectTableConnector: Connector = {
  kind: 'objects',
  schemes: ['files+s3'],
  secretVariables: AWS_SECRET_VARIABLES,
  source: objectSource,
};
