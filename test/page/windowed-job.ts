/** A node in this process that runs a Python job with a window, and the web UI of that node. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { silentLog, systemClock } from '../../src/core/index.ts';
import { ClusterNode } from '../../src/node/index.ts';
import { type OpenPage, openPage, type PageOptions, type Place } from '../../src/page/index.ts';
import { command } from '../cli/helpers.ts';

const SCRIPT = `import rainstorm
from rainstorm import agg

def parse(line):
    user, at = line.rsplit(' ', 1)
    return {'user': user, 'at': int(at)}

def is_known(click):
    return click['user'] != 'guest'

clicks = rainstorm.lines()
clicks.transform(parse)
clicks.filter(is_known)
clicks.timed('at', time_format='%s')
clicks.aggregate({'clicks': agg.count()}, key='user', every='10s', name='per_user')
clicks.run()
`;

/** The job `clicks` follows the file `in.txt` of the node, whose lines are `USER SECONDS`. */
export async function startClicks(t: ExecutionContext, cwd: string): Promise<ClusterNode> {
  const node = await ClusterNode.open({
    ...{ data: join(cwd, 'data'), bind: '127.0.0.1', port: 0, join: [], keyFile: null },
    ...{ voters: 1, dropRate: 0, console: silentLog },
  });
  t.teardown(() => node.close());
  await node.service.create('in.txt');
  writeFileSync(join(cwd, 'clicks.py'), SCRIPT);
  const job = {
    name: 'clicks',
    sources: [{ file: 'in.txt', follow: true }],
    stages: [{ name: 'count', type: 'aggregate', run: 'clicks.py' }],
    sink: { file: 'out' },
  };
  writeFileSync(join(cwd, 'job.yaml'), JSON.stringify(job));
  const ran = await command(cwd, ['run', 'job.yaml', '--detach', '--cluster', node.address]);
  t.is(ran.code, 0, ran.stderr);
  return node;
}

export async function servePlace(
  t: ExecutionContext,
  place: Place,
  more: Partial<PageOptions> = {},
): Promise<OpenPage> {
  const page = await openPage({
    ...{ place, clock: systemClock, log: silentLog, host: '127.0.0.1', port: 0 },
    ...{
      isPortFixed: false,
      names: [],
      certificate: null,
      mayStop: false,
      reach: () => '',
      maySample: true,
    },
    ...{ token: 'secret', metricsToken: null, ...more },
  });
  t.teardown(() => page.close());
  return page;
}
