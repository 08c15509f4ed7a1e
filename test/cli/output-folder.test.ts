import { readdirSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { withOutputFolder } from '../../src/cli/output-folder.ts';
import { Place } from '../e2e/helpers/place.ts';

test('-o creates missing folders, which a preview or a refusal removes again', async (t) => {
  const place = new Place(t);
  const options = { output: 'a/b/out.csv', cwd: place.dir, isPreview: false };
  const list = async () => readdirSync(place.dir, { recursive: true });
  const refuse = () => Promise.reject(new Error('refused'));

  t.deepEqual(await withOutputFolder({ ...options, isPreview: true }, list), ['a', 'a/b']);
  await t.throwsAsync(withOutputFolder(options, refuse), { message: 'refused' });
  t.deepEqual(await withOutputFolder({ ...options, detach: true }, list), []);
  for (const output of ['-', 'a/b/', 'a/?again=append', 's3://a/b.csv', 'hydfs:a/b.csv'])
    t.deepEqual(await withOutputFolder({ ...options, output }, list), [], output);
  for (const output of ['~/a/b.csv', 's3:/a/b.csv'])
    t.deepEqual(await withOutputFolder({ ...options, output }, list), [], output);

  const failLater = () => {
    writeFileSync(place.path(options.output), '');
    return refuse();
  };
  await t.throwsAsync(withOutputFolder(options, failLater), { message: 'refused' });
  await withOutputFolder({ ...options, output: 'c/out.parquet' }, list);
  t.deepEqual((await list()).sort(), ['a', 'a/b', 'a/b/out.csv', 'c']);
  await t.throwsAsync(withOutputFolder({ ...options, output: 'a/b/out.csv/x.csv' }, list), {
    code: 'DESTINATION_UNWRITABLE',
  });
});
