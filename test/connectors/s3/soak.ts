/** The S3 sink in `npm run soak -- connectors s3`, or `s3:parquet`, read back with boto3, PyArrow and DuckDB. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readTables } from '../parquet/tools.ts';
import type { OpenTarget } from '../soak/target.ts';
import { S3Server } from './server.ts';

export const openTarget: OpenTarget = async (variant) => {
  const s3 = new S3Server();
  await s3.start();
  const isParquet = variant === 'parquet';
  const folderOf = (name: string): string => `${name}${isParquet ? '.parquet' : ''}/`;
  return {
    env: {},
    create: async (name) => s3.url(folderOf(name), 'roll.size=16KiB&roll.every=100ms'),
    async read(name) {
      if (isParquet) return parquetIds(await s3.get(folderOf(name)));
      return (await s3.lines(folderOf(name))).map((line) => JSON.parse(line).id);
    },
    async restartServer() {
      await s3.stop();
      await s3.start();
    },
    close: () => s3.remove(),
  };
};

async function parquetIds(objects: readonly { readonly body: Buffer }[]): Promise<number[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rainstorm-s3-'));
  try {
    const paths = objects.map((_, i) => join(dir, `${i}.parquet`));
    for (const [i, { body }] of objects.entries()) writeFileSync(paths[i], body);
    return (await readTables(...paths)).flatMap(({ rows }) => rows.map(([id]) => Number(id)));
  } finally {
    rmSync(dir, { recursive: true });
  }
}
