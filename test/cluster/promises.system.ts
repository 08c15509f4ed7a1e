/** Scripts that ask a cluster as they did with format 1 go on working. */
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import { clusterAnswers } from '../fixtures/format-1/cluster-answers.ts';
import { keptPromises } from '../fixtures/format-1/promises.ts';
import { Cluster } from './cluster.ts';

test('the JSON fields and exit codes of commands that ask a cluster are those of format 1', async (t) => {
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const [{ address, data, ended }] = await cluster.grow(1);
  await cluster.leader();
  const place = new Place(t);
  const today = await clusterAnswers({
    address,
    cwd: place.dir,
    run: (words) => place.run([...words, ...(words[0] === 'keygen' ? [] : ['--data', data])]),
  });
  const kept = keptPromises();
  for (const [words, fields] of Object.entries(kept.clusterFields)) {
    const lacking = fields.filter((field) => !today.clusterFields[words].includes(field));
    t.deepEqual(lacking, [], `${words} lacks fields`);
  }
  t.deepEqual(today.clusterExits, kept.clusterExits);
  t.is((await ended).code, 0);
});
