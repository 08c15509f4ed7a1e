/** A `.sql` file that loads Python functions. */
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { command } from '../cli/helpers.ts';
import { Cluster } from '../cluster/cluster.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const SCRIPT = `LOAD 'lib/prices.py';
CREATE VIEW totals AS SELECT shop, sum(gross(price)) AS total FROM 'orders.csv' GROUP BY 1;`;
const PRICES = `from taxes import FACTOR
def gross(price: int) -> int:
    return price * FACTOR + int(open('fee.txt').read())
`;

const ORDERS = 'shop,price\nnorth,5\nnorth,10\n';

function writeApplication(folder: string, output: string): void {
  mkdirSync(join(folder, 'lib'));
  writeFileSync(join(folder, 'totals.sql'), SCRIPT + output);
  writeFileSync(join(folder, 'lib/prices.py'), PRICES);
  writeFileSync(join(folder, 'lib/taxes.py'), 'FACTOR = 2\n');
  writeFileSync(join(folder, 'fee.txt'), '1');
}

test.serial('each edit of the loaded code rebuilds the results', async (t) => {
  const place = new Place(t);
  writeApplication(place.dir, "COPY totals TO 'totals.csv' (keep last)");
  place.write('orders.csv', ORDERS);
  const words = ['run', 'totals.sql', '--follow'];
  const untilTotal = (total: number) =>
    until(
      () =>
        existsSync(place.path('totals.csv')) && place.lines('totals.csv')[1] === `north,${total}`,
      { what: `a total of ${total}` },
    );
  const killed = startRainstorm(t, words, { cwd: place.dir });
  await untilTotal(32);
  place.write('lib/prices.py', PRICES.replace('price * FACTOR', '10 * price * FACTOR'));
  await place.done(t, ['update', 'totals']);
  await untilTotal(302);
  place.write('fee.txt', '2');
  await place.done(t, ['update', 'totals']);
  await untilTotal(304);
  await killed.kill('SIGKILL');

  place.write('lib/taxes.py', 'FACTOR = 3\n');
  appendFileSync(place.path('orders.csv'), 'north,1\n');
  const resumed = place.start(words);
  t.teardown(() => resumed.interrupt());
  await untilTotal(486);
  await place.done(t, ['stop', 'totals']);
  t.is((await resumed.ended).code, 0);
});

test.serial('a cluster gets the loaded files, and what they import and read', async (t) => {
  t.timeout(300_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  writeApplication(cluster.dir, 'FROM totals');
  const [node] = await cluster.grow(1);
  const leader = await cluster.leader();
  const service = await leader.serve();
  t.teardown(() => service.close());
  await service.create('orders.csv');
  await service.append('orders.csv', Buffer.from(ORDERS));
  const ran = await command(cluster.dir, ['run', 'totals.sql', '--cluster', node.address]);
  t.is(ran.stdout, '{"shop":"north","total":32}\n', ran.stderr);
});
