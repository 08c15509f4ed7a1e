/** The boxes and edges that the web UI draws for a Python graph. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { systemClock } from '../../src/core/index.ts';
import { parseJobFile, planJob } from '../../src/job/index.ts';
import { previewJob } from '../../src/job-manager/index.ts';
import type { JobView } from '../../src/leader/index.ts';
import { stepGraph } from '../../src/page/step-graph.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const SCRIPT = `import rainstorm
orders = rainstorm.jsonl()
customers = rainstorm.csv('customers.csv')
orders.branch().to('copy.jsonl')

@orders.join(customers, key='id')
def located(order, customer):
    return order

@orders.aggregate(key='country')
def revenue(order, total=0):
    return total + 1

orders.run()
`;

test('the edges between steps are the same however the file is cut into stages', async (t) => {
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'shop.py'), SCRIPT);
  for (const tasks of [1, 2]) {
    const stages = [
      { name: 'same', type: 'transform', run: 'identity' },
      { name: 'shop', type: 'transform', run: 'shop.py', tasks },
    ];
    const text = JSON.stringify({
      sources: [{ file: 'in.txt' }],
      stages,
      sink: { file: 'out.txt' },
    });
    const { spec } = await previewJob(parseJobFile(text, 'job.yaml', dir), systemClock);
    const counts = { in: 9, 'revenue.in': 9, 'revenue.out': 2 };
    const view: JobView = {
      ...{ job: 'a', name: 'job', state: 'running', reason: null, fingerprint: '', events: [] },
      ...{ submittedAt: 0, startedAt: 0, endedAt: null },
      stages: planJob('a', spec).stages.map(({ index, ...stage }) => {
        return { ...stage, stage: index, done: 0, rate: 0, counts };
      }),
    };
    const { boxes = [], edges = [] } = stepGraph({ view, spec, tasks: [] }) ?? {};
    const nameOf = (id: string): string | undefined => boxes.find((box) => box.id === id)?.name;
    t.deepEqual(edges.map((edge) => edge.map(nameOf).join(' > ')).sort(), [
      'customers.csv > located',
      'in.txt > same',
      'located > revenue',
      'revenue > out.txt',
      'same > copy.jsonl',
      'same > located',
    ]);
    const group = tasks === 1 ? 'shop' : 'shop-revenue';
    t.like(
      boxes.find(({ name }) => name === 'revenue'),
      { group, counts: '9 in, 2 out' },
    );
    const suspended = { ...view, stages: view.stages.map((stage) => ({ ...stage, counts: {} })) };
    const unknown = stepGraph({ view: suspended, spec, tasks: [] })?.boxes ?? [];
    t.deepEqual([...new Set(unknown.map((box) => box.counts))], ['']);
  }
});
