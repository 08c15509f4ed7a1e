/** A small run of `npm run soak -- time`: the recipes of operators/examples/time, over a backlog and with one kill each. */
import { execFileSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { Place } from '../../e2e/helpers/place.ts';
import { projectRoot, rainstormCommand, startProcess } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { freePorts, whyNoKafka } from './servers.ts';

const DEADLINE_MS = 600_000;

testUnless(whyNoKafka, 'each recipe for time in SQL equals its oracle after a kill', async (t) => {
  t.timeout(DEADLINE_MS);
  const place = new Place(t);
  const command = rainstormCommand().map((word) => `'${word}'`);
  place.write('rainstorm', `#!/bin/sh\nexec ${command.join(' ')} "$@"\n`);
  chmodSync(place.path('rainstorm'), 0o755);
  const python = execFileSync(join(projectRoot, 'test/servers/kafka.sh'), ['check']);
  const [port] = await freePorts(1);
  const soak = [
    String(python).trim(),
    '-B',
    join(projectRoot, 'test/sdk/sql_soak/time_recipes.py'),
  ];
  const small = ['--scales', '1', '--backlog', '--kills', '1', '--port', String(port)];
  const options = { cwd: place.path('.'), deadlineMs: DEADLINE_MS };
  const running = startProcess(t, [...soak, './rainstorm', ...small], options);
  const { code, stdout, stderr } = await running.ended;
  t.is(code, 0, stdout + stderr);
  t.is(stdout.match(/ equal after 1 kills/g)?.length, 10);
});
