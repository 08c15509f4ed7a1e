/** A job that writes a folder of parts, killed while it stores them. */
import { readdirSync, statSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { archiving, filesIn, jsonLines } from '../connectors/parts/archives.ts';
import { Place, range } from '../e2e/helpers/place.ts';
import { startProcess } from '../helpers/processes.ts';
import { placesOfParts } from './failpoint-plan.ts';
import { type Patch, type Program, Workshop } from './program.ts';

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
async function problemsUnderKills(t: ExecutionContext, program: Program): Promise<string[]> {
  t.timeout(600_000);
  const place = placeWithRows(t, ROWS, PARTITIONS);
  const words = archiving(place, { file: 'archive/?roll.size=2kb', partitionBy: ['k'] });
  const problems = new Set<string>();
  const seen = new Map<string, string>();
  for (const failpoint of [...KILLS, '']) {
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
  t.deepEqual(await problemsUnderKills(t, await workshop.build()), []);
});

const PLANTS: Readonly<Record<string, Patch>> = {
  'the rows differ': {
    file: 'connectors/parts/part-writer.ts',
    from: 'this.#nameOf(batch.from)',
    to: 'this.#nameOf(batch.from + this.#writer.epoch)',
  },
  'a part was rewritten': {
    file: 'connectors/parts/local-folder.ts',
    from: 'if (await exists(target)) return;',
    to: '',
  },
  'a draft is visible': {
    file: 'connectors/parts/local-folder.ts',
    from: 'rename(inside, beside)',
    to: 'Promise.reject(new Error(beside))',
  },
};

test('the kills of a folder sink notice three planted bugs', async (t) => {
  t.timeout(600_000);
  const plants = Object.values(PLANTS);
  const programs = await workshop.buildAll(
    Object.fromEntries(plants.map((plant, index) => [`plant${index}`, [plant]])),
  );
  for (const [index, problem] of Object.keys(PLANTS).entries())
    t.deepEqual(await problemsUnderKills(t, programs[`plant${index}`]), [problem]);
});

test('thousands of partitions need few open files', async (t) => {
  t.timeout(600_000);
  const place = placeWithRows(t, 4000, 2000);
  const { command, env } = await workshop.build();
  const words = archiving(place, { partitionBy: ['k'] });
  const line = ['sh', '-c', 'ulimit -n 128 && exec "$@"', 'sh', ...command, ...words, '--quiet'];
  const { code, stderr } = await startProcess(t, line, { cwd: place.dir, env, deadlineMs: 500_000 })
    .ended;
  t.is(code, 0, stderr);
  t.is(readdirSync(place.path('archive')).length, 2000);
  t.deepEqual(idsIn(place), range(0, 4000));
});
