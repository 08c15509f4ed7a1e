/** Rewrites a savepoint as the releases without fingerprints of sinks wrote it. */
import { createReadStream } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import {
  decodeSavepoint,
  encodeSavepoint,
  type SavepointFrame,
} from '../../../src/job-manager/savepoints/savepoint-file.ts';

export async function dropFingerprints(path: string): Promise<void> {
  async function* frames(): AsyncGenerator<SavepointFrame> {
    for await (const frame of decodeSavepoint(createReadStream(path), path)) {
      for (const sink of frame.head.kind === 'job' ? frame.head.sinks : [])
        if (sink.kind === 'url') sink.fingerprint = undefined;
      yield frame;
    }
  }
  await writeFile(`${path}.new`, encodeSavepoint(frames()));
  await rename(`${path}.new`, path);
}
