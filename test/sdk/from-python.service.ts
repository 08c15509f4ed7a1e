/** Jobs in a Jupyter kernel, and jobs that Python submits to the engine. */
import { execFile, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { quote } from 'shell-quote';
import { Cluster } from '../cluster/cluster.ts';
import { projectRoot, rainstormCommand } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { PYTHONPATH } from './python-modules.ts';

const PASSED = /^Ran [1-9]\d* tests? in .*\n\nOK$/m;
const env = { ...process.env, PYTHONPATH };
const jupyter = join(projectRoot, 'test/servers/jupyter.sh');
const missing = spawnSync(jupyter, ['check']).status === 0 ? null : `run ${jupyter} install`;

testUnless(missing, 'a Jupyter kernel replaces steps and displays streams', async (t) => {
  const script = join(import.meta.dirname, 'api/jupyter_test.py');
  t.regex((await promisify(execFile)(jupyter, ['run', '-B', script], { env })).stderr, PASSED);
});

/** The environment of a program that has `rainstorm` on its PATH. */
function withCommand(t: ExecutionContext): NodeJS.ProcessEnv {
  const bin = tmpDir(t);
  const wrapper = `#!/bin/sh\nexec ${quote([...rainstormCommand()])} "$@"\n`;
  writeFileSync(join(bin, 'rainstorm'), wrapper, { mode: 0o755 });
  return { ...env, PATH: `${bin}${delimiter}${process.env.PATH}` };
}

test('plain Python reads and writes through the engine', async (t) => {
  t.timeout(600_000);
  const script = join(import.meta.dirname, 'api/relay_test.py');
  const { stderr } = await promisify(execFile)('python3', ['-B', script], { env: withCommand(t) });
  t.regex(stderr, PASSED);
});

test('submit() runs jobs locally and on a cluster', async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const [node] = await cluster.grow(1);
  const script = join(import.meta.dirname, 'api/submit_test.py');
  const own = { ...withCommand(t), CLUSTER: node.address };
  t.regex((await promisify(execFile)('python3', ['-B', script], { env: own })).stderr, PASSED);
});
