/** Python jobs that the release with data format 2 left unfinished resume to their exact results. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { command } from '../cli/helpers.ts';
import { checkInterruption, checkResults } from '../fixtures/format-2/checks.ts';
import { ARCHIVES, JOBS, runArguments } from '../fixtures/format-2/contents.ts';
import { rainstorm } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

/**
 * These are resumed by the bundled program, which finds the Python package of the old release in the data directory.
 * The others run in this process, whose clock does not wait for their stored rate.
 */
const IN_A_PROCESS = ['totals', 'sliding-moving', 'csv-command'];

let ids: Record<string, string> = {};
let release = (): void => undefined;
test.before(async () => {
  release = await ARCHIVES.local.reserve();
  ids = ARCHIVES.local.extract();
});
test.after.always(() => release());

for (const name of Object.keys(JOBS)) {
  test.serial(`the interrupted job ${name} of format 2 resumes to its exact result`, async (t) => {
    const cwd = join(ARCHIVES.local.folder, name);
    const path = join(cwd, `${name}.out`);
    checkInterruption(t, cwd, name, ids[name]);
    const before = existsSync(path) ? readFileSync(path, 'utf8') : '';
    const place = new Place(t, cwd);
    const resumed = IN_A_PROCESS.includes(name)
      ? await rainstorm(t, runArguments(name), { cwd })
      : await place.soon(place.start(runArguments(name)));
    t.is(resumed.code, 0, resumed.stderr);
    const output = readFileSync(path, 'utf8');
    t.true(output.startsWith(before), 'the earlier output is unchanged');
    const ask = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await command(cwd, args);
      t.is(code, 0, `${args.join(' ')}: ${stderr}${stdout}`);
      return stdout;
    };
    await checkResults(t, { name, id: ids[name], output, ask });
  });
}
