/** See `npm run soak -- kafka`. */
import { deepStrictEqual } from 'node:assert';
import { seededRandom } from '../../../src/core/index.ts';
import { Workshop } from '../../crash/program.ts';
import { Brokers } from './brokers.ts';
import { runKilledPipeline } from './killed-pipeline.ts';

const [runs = 30, firstSeed = 1] = process.argv.slice(2).map(Number);
const totals = { kills: 0, crashes: 0 };
const workshop = new Workshop();
const brokers = await Brokers.start(3);
try {
  const { command, env } = await workshop.build();
  for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
    const { sent, received, kills } = await runKilledPipeline({
      ...{ name: `run-${seed}`, random: seededRandom(seed), command, env },
      ...{ client: brokers.client, dir: brokers.dir, replicas: 3 },
      url: (topic) => brokers.url(topic),
      async disturb(topic) {
        await brokers.crashLeader(topic);
        totals.crashes += 1;
      },
    });
    deepStrictEqual(received, sent);
    totals.kills += kills;
    console.log(`seed ${seed}: each message once, and each key in order`);
  }
} finally {
  workshop.close();
  await brokers.close();
}
console.log(`${runs} runs passed (${totals.kills} kills, ${totals.crashes} leaders killed)`);
