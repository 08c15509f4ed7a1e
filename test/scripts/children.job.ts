import test, { type ExecutionContext } from 'ava';
import { projectRoot, startProcess } from '../helpers/processes.ts';

/** Runs a shell script as `npm test` runs its steps. The test fails if any of its processes survives. */
function startStep(t: ExecutionContext, script: string, options: object) {
  const program = `
    import { run } from './scripts/lib/children.mjs';
    const options = { ...${JSON.stringify(options)}, onText: console.error };
    const { leftovers } = await run('sh', ['-c', ${JSON.stringify(script)}], options);
    console.log(leftovers.length);
  `;
  const command = [process.execPath, '--input-type=module', '--eval', program];
  return startProcess(t, command, { cwd: projectRoot });
}

test('a leaked process that holds the output of a step is killed and reported', async (t) => {
  const step = startStep(t, 'sleep 600 &', { goneMs: 0 });
  t.like(await step.ended, { code: 0, stdout: '1\n' });
});

test('Ctrl-C kills a process that ignores SIGTERM, and no further step starts', async (t) => {
  const script = '(trap "" TERM; kill -INT $PPID; exec sleep 600) >/dev/null 2>&1 & wait';
  const step = startStep(t, script, { graceMs: 200 });
  t.like(await step.ended, { code: 130, stdout: '' });
});

test('a second Ctrl-C does not interrupt the clean-up', async (t) => {
  const script = 'trap "kill -INT $PPID; exec sleep 600" TERM; sleep 600 & kill -INT $PPID; wait';
  const step = startStep(t, script, { graceMs: 200 });
  t.like(await step.ended, { code: 130, stdout: '' });
});
