/** See `npm run soak -- kafka-admin`. */
import { seededRandom } from '../../../src/core/index.ts';
import { Workshop } from '../../crash/program.ts';
import { AdministeredTopics } from './administered-topics.ts';
import { Brokers } from './brokers.ts';

const [rounds = 40, seed = 1] = process.argv.slice(2).map(Number);
const workshop = new Workshop();
const brokers = await Brokers.start(1);
try {
  const program = await workshop.build();
  const topics = new AdministeredTopics({ brokers, program, random: seededRandom(seed) });
  console.log(await topics.run(rounds, console.log));
} finally {
  workshop.close();
  await brokers.close();
}
