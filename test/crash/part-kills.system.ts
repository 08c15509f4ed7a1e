/** A job that writes a folder of parts, killed while it stores them. */
import { readdirSync, statSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { archiving, filesIn, jsonLines } from '../connectors/parts/archives.ts';
import { Place, range } from '../e2e/helpers/place.ts';
import { startProcess } from '../helpers/processes.ts';
import { scaled } from '../helpers/soak.ts';
import { placesOfParts } from './failpoint-plan.ts';
import { patchedProgram } from './patched-program.ts';
import { type Program, Workshop } from './program.ts';

const ROWS = 600;
/** More than are stored side by side, so a kill leaves a batch half written. */
const PARTITIONS = 20;
const KILLS = ['part.drafted:3', 'part.stored:12', 'delivery.appended-not-logged:2'];

const workshop = new Workshop();
test.after.always(() => workshop.close());

function placeWithRows(t: ExecutionContext, rows: number, partitions: number): Place {
  const place = new Place(t);
  place.write('in.jsonl', jsonLines(range(0, rows).map((id) => ({ id, k: id % partitions }))));
  return place;
}

function idsIn(place: Place): number[] {
  const parts = filesIn(place.path('archive'));
  const lines = parts.flatMap((part) => place.lines(`archive/${part}`));
  return lines.map((line) => JSON.parse(line).id).sort((a, b) => a - b);
}

/** What readers could hold against the folder, after each kill and at the end. */
async function problemsUnderKills(
  t: ExecutionContext,
  program: Program,
  kills: readonly string[],
): Promise<string[]> {
  t.timeout(600_000);
  const place = placeWithRows(t, ROWS, PARTITIONS);
  const words = archiving(place, { file: 'archive/?roll.size=2kb', partitionBy: ['k'] });
  const problems = new Set<string>();
  const seen = new Map<string, string>();
  for (const failpoint of [...kills, '']) {
    const env = { ...program.env, RAINSTORM_FAILPOINT: failpoint };
    const line = [...program.command, ...words, '--quiet', '--threads', '0'];
    const { code, signal, stderr } = await startProcess(t, line, { cwd: place.dir, env }).ended;
    t.is(signal ?? code, failpoint === '' ? 0 : 'SIGKILL', stderr);
    for (const part of filesIn(place.path('archive'))) {
      if (!/^k=\d+\/part-[\w-]+\.jsonl$/.test(part)) problems.add('a draft is visible');
      const { ino, mtimeMs } = statSync(place.path(`archive/${part}`));
      const identity = `${ino} ${mtimeMs}`;
      if ((seen.get(part) ?? identity) !== identity) problems.add('a part was rewritten');
      seen.set(part, identity);
    }
  }
  if (idsIn(place).join() !== range(0, ROWS).join()) problems.add('the rows differ');
  if (readdirSync(place.dir).some((name) => name.startsWith('.part-')))
    problems.add('drafts are left');
  return [...problems];
}

test('a folder gets each result once and keeps its parts, whatever is killed', async (t) => {
  t.true(placesOfParts.every((place) => KILLS.some((kill) => kill.startsWith(place))));
  t.deepEqual(await problemsUnderKills(t, await workshop.build(), KILLS), []);
});

for (const [problem, kill] of [
  ['the rows differ', 'part.stored:12'],
  ['a part was rewritten', 'part.stored:12'],
  ['a draft is visible', 'part.drafted:3'],
]) {
  test(`a planted bug in the folder sink is detected: ${problem}`, async (t) => {
    t.deepEqual(await problemsUnderKills(t, await patchedProgram(problem), [kill]), [problem]);
  });
}

test('a folder may have more partitions than the limit on open files', async (t) => {
  t.timeout(600_000);
  const partitions = scaled(300, 2000);
  const place = placeWithRows(t, 2 * partitions, partitions);
  const { command, env } = await workshop.build();
  const words = archiving(place, { partitionBy: ['k'] });
  const line = ['sh', '-c', 'ulimit -n 128 && exec "$@"', 'sh', ...command, ...words, '--quiet'];
  const { code, stderr } = await startProcess(t, line, { cwd: place.dir, env, deadlineMs: 500_000 })
    .ended;
  t.is(code, 0, stderr);
  t.is(readdirSync(place.path('archive')).length, partitions);
  t.deepEqual(idsIn(place), range(0, 2 * partitions));
});
