import test from 'ava';
import { successorOf } from '../../src/control/voter-roster.ts';

test('the successor is the available voter with the longest log', (t) => {
  const members = [...'abcd'].map((id) => ({ id, address: id, votes: true }));
  const progress = new Map(members.map(({ id }, match) => [id, { match }]));
  const state = { id: 'a', role: { kind: 'leader', progress }, log: { members } };
  t.is(successorOf(state), 'd');
  t.is(successorOf(state, ['b', 'c']), 'c');
  t.is(successorOf(state, []), null);
});
