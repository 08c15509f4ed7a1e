/** How the browser notices that its server has stopped responding. All times are simulated. */
import { mock } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import { nothingSeen, poll } from '../../src/page/browser/polling.ts';

test('a view is marked as old three seconds after the last response', async (t) => {
  Object.assign(globalThis, { window: globalThis, document: new EventTarget() });
  mock.timers.enable({ apis: ['setTimeout'] });
  t.teardown(() => mock.timers.reset());
  const responses = [Promise.resolve({ jobs: [] })];
  const api = { get: () => responses.shift() ?? Promise.withResolvers().promise };
  let seen = nothingSeen;
  const stop = poll(api, (change) => {
    seen = change(seen);
  });
  t.teardown(stop);
  const problems: string[] = [];
  for (let second = 1; second <= 3; second++) {
    await turn();
    mock.timers.tick(1000);
    problems.push(seen.problem);
  }
  t.deepEqual(problems, ['', '', 'No response']);
});
