/** A random graph whose steps use DataFrames. `npm run soak -- steps` runs many more. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { projectRoot } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { Place } from './helpers/place.ts';
import { checkRandomJob } from './helpers/random-job.ts';

/** Its job has one task, so few processes import the libraries. */
const SEED = 14;

const tools = join(projectRoot, 'test', 'servers', 'lake-tools.sh');
const python = spawnSync(tools, ['run', '-c', 'import sys; print(sys.executable)']);
const missing = python.status === 0 ? null : `run ${tools} install`;

testUnless(missing, 'a random job with DataFrames equals the model', async (t) => {
  process.env.PYTHON = python.stdout.toString().trim();
  const place = new Place(t);
  await checkRandomJob(t, 'bounded', SEED, place);
  t.regex(place.text('job.py'), /frame='/, 'choose a seed whose job uses DataFrames');
  t.true(place.files().includes('outcome.json'), 'choose a seed whose job has results');
});
