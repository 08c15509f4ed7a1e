import test from 'ava';
import { checkLiveFiles } from './live-files-trial.ts';

test('live files of every kind stay exact when the leader is killed or paused', async (t) => {
  t.timeout(600_000);
  await t.notThrowsAsync(checkLiveFiles({ rounds: 2, seed: 1, log: t.log }));
});
