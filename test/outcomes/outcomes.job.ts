/** Runs samples of `outcomes.txt` as whole jobs. `outcomes.test.ts` checks the decisions of all lines. */
import test from 'ava';
import { Workshop } from '../crash/program.ts';
import { RECORDERS } from './recorder.ts';
import { checkOutcomes } from './sample.ts';
import { REWORDED_SAMPLES, SAMPLES } from './sampled-lines.ts';

const workshop = new Workshop();
const programs = workshop.buildAll(RECORDERS);
test.after.always(() => workshop.close());

for (const [topic, names] of Object.entries(SAMPLES)) {
  test.serial(`${topic} have their recorded outcomes and facts`, async (t) => {
    await checkOutcomes(t, names, (await programs).recorder);
  });
}

test.serial('rewording why a job has ended changes no outcome', async (t) => {
  const messages = await checkOutcomes(t, REWORDED_SAMPLES, (await programs).reworded);
  t.regex(messages, /failed: reworded/);
});
