/** Turns the log of a whole job into a recording that is the same on every run and on every machine. */
import { deepStrictEqual } from 'node:assert';
import type { Observation } from './observe.ts';
import { nameOfQuestion, type RecordedDecision, type Recording, replay } from './replay.ts';
import { prune } from './shapes.ts';

/** The ids of jobs and savepoints. Messages have only their first eight digits. */
const ID = /(?<![0-9a-z])[0-9a-f]{8}(?:[0-9a-f]{24})?(?![0-9a-z])/g;
const DIGEST = /(?<="digest":")[0-9a-f]+/g;
const VARYING: readonly [RegExp, string][] = [
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME'],
  [/(127\.0\.0\.1|localhost):\d+/g, 'localhost:1'],
  [/"host":"[^"]*"/g, '"host":"localhost"'],
  [/"(port|oid)":\d+/g, '"$1":1'],
  [/"database":"[\d.]+/g, '"database":"TIME'],
  [/\b(orders|topic)\d+/g, '$1'],
];

export function recordingOf({ rowsBefore, log }: Observation): Recording {
  const whole = { rows: rowsBefore.join(' '), decisions: decisionsIn(log) };
  const pruned = prune(whole, 'recording') as Recording;
  const reason = 'decide reads a field that shapes.ts does not keep';
  deepStrictEqual(pruned.decisions.map(summaryOf), whole.decisions.map(summaryOf), reason);
  return JSON.parse(normalize(JSON.stringify(pruned)));
}

function decisionsIn(log: string): RecordedDecision[] {
  const decisions: RecordedDecision[] = [];
  for (const line of log.split('\n').filter(Boolean)) {
    const { command, question, facts, error } = JSON.parse(line);
    if (command !== undefined) {
      decisions.push({ command, facts });
      continue;
    }
    const { topic, fact } = question;
    const answer = topic === 'outputs' ? facts?.outputs[0][fact] : facts?.[topic];
    decisions.at(-1)[nameOfQuestion(question)] = error ? { $thrown: error } : answer;
  }
  return decisions;
}

function summaryOf(recorded: RecordedDecision): object {
  const { kind, role, spec, notes, obstacle, obstacles, isRebuiltNext } = replay(recorded);
  const errors = obstacles?.map(({ message }) => message);
  return {
    kind,
    role: role?.kind,
    spec: prune(spec, 'spec'),
    notes,
    obstacle,
    errors,
    isRebuiltNext,
  };
}

function normalize(json: string): string {
  let text = numbered(numbered(json, DIGEST, 'digest'), ID, 'id');
  for (const [pattern, replacement] of VARYING) text = text.replace(pattern, replacement);
  return text;
}

/** Numbers the distinct matches in the order of their appearance. */
function numbered(text: string, pattern: RegExp, prefix: string): string {
  const seen: string[] = [];
  return text.replace(pattern, (match) => {
    const start = match.slice(0, 8);
    if (!seen.includes(start)) seen.push(start);
    return `${prefix}${seen.indexOf(start) + 1}`;
  });
}
