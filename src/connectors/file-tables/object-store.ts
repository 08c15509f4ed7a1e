/** The objects of a bucket as the files of a table. An object appears whole, so it needs no time to settle. */
import { isFault } from '../../core/index.ts';
import type { Bucket } from '../s3/bucket.ts';
import { type Selection, selectedObjects } from '../s3/find-objects.ts';
import type { S3Object } from '../s3/responses.ts';
import type { FileStore, StoredFile } from './file-store.ts';

export class ObjectStore implements FileStore {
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
