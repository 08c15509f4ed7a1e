import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import { NodeHistory } from '../../../src/node/cluster/node-history.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

/** A control log whose news are told by hand. */
function manualControl() {
  const listeners: { applied?: (applied: unknown) => void; role?: (role: unknown) => void } = {};
  return {
    subscribe: (listener: (applied: unknown) => void) => {
      listeners.applied = listener;
      return () => undefined;
    },
    onRole: (listener: (role: unknown) => void) => {
      listeners.role = listener;
      return () => undefined;
    },
    apply: (command: object, outcome: object = { ok: true }) =>
      listeners.applied?.({ command, outcome }),
    role: (role: object) => listeners.role?.(role),
  };
}

test('who came, died, left and led is remembered over a restart, once', async (t) => {
  const path = join(tmpDir(t), 'nodes.jsonl');
  const at = systemClock.wall();
  const open = () => {
    const control = manualControl();
    const hasLeft = (node: string): boolean => node === 'b#1';
    const options = { path, control, hasLeft, address: 'me', clock: systemClock, log: silentLog };
    return { control, history: new NodeHistory(options) };
  };
  const report = ({ control }: ReturnType<typeof open>): void => {
    control.apply({ kind: 'node-admit', address: 'a', at: at - 8 * 86_400_000 });
    control.apply({ kind: 'node-admit', address: 'b', at }, { ok: true, replaced: ['b#0'] });
    control.apply({ kind: 'node-remove', node: 'b#1', at });
    control.apply({ kind: 'node-remove', node: 'a#1', at });
    control.apply({ kind: 'node-remove', node: 'c#1', at }, { ok: false });
    control.role({ kind: 'follower', leader: 'c' });
    control.role({ kind: 'follower', leader: 'c' });
  };
  const first = open();
  report(first);
  const seen = (await first.history.events()).map(({ kind, node }) => `${node} ${kind}`);
  t.deepEqual(seen, ['a came', 'b returned', 'b left', 'a died', 'c leads']);
  await first.history.close();
  const second = open();
  report(second);
  second.control.role({ kind: 'leader' });
  const kept = (await second.history.events()).map(({ kind, node }) => `${node} ${kind}`);
  t.deepEqual(kept.slice(0, 4), ['b returned', 'b left', 'a died', 'c leads'], 'a week is kept');
  t.is(kept.at(-1), 'me leads');
  t.is(readFileSync(path, 'utf8').trimEnd().split('\n').length, kept.length);
});
