/** `npm run test:releases -- [--bin PATH] [PATTERN...]`: replays the corpus, by default with bin/rainstorm. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { projectRoot } from '../helpers/processes.ts';
import { replay } from './compare.ts';
import { countFailures, matching, readPrograms } from './corpus.ts';
import { readDifferences } from './differences.ts';
import { Services } from './services.ts';

const { values, positionals: patterns } = parseArgs({
  options: { bin: { type: 'string', default: join(projectRoot, 'bin', 'rainstorm') } },
  allowPositionals: true,
});
const executable = resolve(values.bin);
if (!existsSync(executable)) throw new Error(`${executable} is missing; run npm run package`);

const differences = readDifferences();
const services = new Services();
try {
  const failures = await countFailures(matching(readPrograms(), patterns), (program) =>
    replay(program, differences, { rainstorm: [executable], services }),
  );
  process.exitCode = failures === 0 ? 0 : 1;
} finally {
  await services.close();
}
