/** The connector soak; see `npm run soak -- connectors`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { seededRandom } from '../../../src/core/index.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { Workshop } from '../../crash/program.ts';
import { killedRuns, type Scenario, storeNumbers, zombieRun } from './scenarios.ts';
import type { OpenTarget, SoakTarget } from './target.ts';

const [wanted = '', runs = '30', firstSeed = '1'] = process.argv.slice(2);
const [folder, variant = ''] = wanted.split(':');
const plug = join(import.meta.dirname, '..', folder, 'soak.ts');
const totals = new Map<string, number>();

function count(what: string, by = 1): void {
  totals.set(what, (totals.get(what) ?? 0) + by);
}

/** Bugs in delivery, and what the comparison must then find. */
const PLANTS = {
  lost: 'records: batch.records.slice(1)',
  surplus: 'records: [...batch.records, batch.records[0]]',
} as const;

async function differences({ target, name }: Scenario, sent: number) {
  const ids = await target.read(name);
  const distinct = new Set(ids.filter((id) => Number.isInteger(id) && id >= 0 && id < sent));
  return { lost: sent - distinct.size, surplus: ids.length - distinct.size };
}

/** Proves that this harness and the target's reader notice a lost record, and a duplicated one. */
async function detectPlants(target: SoakTarget, workshop: Workshop, dir: string): Promise<void> {
  for (const kind of ['lost', 'surplus'] as const) {
    const to = `destination.append({ from: batch.from, to: batch.to, ${PLANTS[kind]} })`;
    const from = 'destination.append(batch)';
    const patch = { file: 'worker/delivery/delivery.ts', from, to };
    const { program } = await workshop.buildAll({ program: [patch] });
    const scenario = { target, count: () => {}, random: seededRandom(1), name: `planted_${kind}` };
    const found = await differences(scenario, await killedRuns(scenario, program, dir));
    const result = `${scenario.name}: ${found.lost} lost, ${found.surplus} duplicated or foreign`;
    if (found[kind] === 0) throw new Error(`a planted bug went unnoticed; ${result}`);
    console.log(`${result}, as expected`);
  }
}

/** @throws unless the destination has each of the ids from 0 to `sent` exactly once */
async function compare(scenario: Scenario, sent: number): Promise<void> {
  const { name } = scenario;
  const { lost, surplus } = await differences(scenario, sent);
  const result = `${name}: ${sent} records, ${lost} lost, ${surplus} duplicated or foreign`;
  if (sent === 0 || lost > 0 || surplus > 0) throw new Error(result);
  console.log(result);
  count('records', sent);
}

async function soak(target: SoakTarget, workshop: Workshop): Promise<void> {
  const program = await workshop.build();
  const cluster = await Cluster.make([], null, { env: target.env });
  try {
    await detectPlants(target, workshop, cluster.dir);
    await cluster.grow(3);
    await cluster.voters(3);
    await cluster.whole();
    await storeNumbers(cluster);
    for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(runs); seed++) {
      const local = { target, count, random: seededRandom(seed), name: `local_${seed}` };
      await compare(local, await killedRuns(local, program, cluster.dir));
      const spread = { ...local, name: `cluster_${seed}` };
      await compare(spread, await zombieRun(spread, cluster));
    }
  } finally {
    await cluster.close();
  }
}

if (folder === '' || !existsSync(plug)) {
  console.error('usage: npm run soak -- connectors NAME [RUNS [FIRST_SEED]], where NAME has a');
  console.error('file test/connectors/NAME/soak.ts');
  process.exit(2);
}
const { openTarget }: { openTarget: OpenTarget } = await import(plug);
const target = await openTarget(variant);
const workshop = new Workshop();
try {
  await soak(target, workshop);
} finally {
  workshop.close();
  await target.close();
}
const summary = [...totals].map(([what, total]) => `${total} ${what}`).join(', ');
console.log(`${wanted}: ${runs} runs passed (${summary}); 0 lost, 0 duplicated`);
