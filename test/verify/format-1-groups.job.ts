/** Aggregates that the first release ran as two tasks although the job declared no key. */
import test from 'ava';
import type { Verdict } from '../../src/verify/index.ts';
import { grouped } from '../fixtures/format-1/contents.ts';
import { rainstorm } from '../helpers/processes.ts';
import { unpack } from '../helpers/stored-data.ts';

for (const [name, { outcome }] of Object.entries(grouped)) {
  test.serial(`the groups of the stored job ${name} are ${outcome}`, async (t) => {
    const cwd = unpack(t, 'groups');
    const { code, stdout } = await rainstorm(t, ['verify', name, '--json'], { cwd });
    const { checks, summary }: Verdict = JSON.parse(stdout);
    t.is(checks.find(({ id }) => id === 'groups')?.outcome, outcome, summary);
    t.is(code, outcome === 'refuted' ? 1 : 0, summary);
  });
}
