/** How each failure of the contract is provoked in a local folder. */
import { appendFileSync, existsSync, renameSync, rmSync } from 'node:fs';
import { filesIn, jsonLines } from '../parts/archives.ts';
import type { Pipeline, Subject } from './rules.ts';
import { fileTo, idOf, type Tools } from './tools.ts';

const NO_SERVER = 'there is no server';

/** A record with a negative id has no possible partition. */
function folderJob({ place }: Tools): Pipeline {
  const sink = { file: 'out/?roll.every=100ms', format: 'value', partitionBy: ['k'] };
  const parts = () => (existsSync(place.path('out')) ? filesIn(place.path('out')) : []);
  return {
    words: fileTo(place, sink).words,
    add(ids) {
      const rows = ids.map((id) => ({ id, k: id < 0 ? [] : 'a' }));
      appendFileSync(place.path('in.jsonl'), jsonLines(rows));
    },
    read: () => parts().flatMap((part) => place.lines(`out/${part}`).map(idOf)),
  };
}

export const folderSink: Subject<Tools> = {
  badRecords: (tools) => ({ ...folderJob(tools), count: 50, cause: /holds a list/ }),
  hugeRecord: 'a result is never longer than a record',
  down: NO_SERVER,
  temporary: NO_SERVER,
  permanent(tools) {
    const { place } = tools;
    const [partition, aside] = [place.path('out/k=a'), place.path('aside')];
    return {
      ...folderJob(tools),
      cause: /ENOTDIR/,
      begin() {
        renameSync(partition, aside);
        place.write('out/k=a', '');
      },
      end() {
        rmSync(partition);
        renameSync(aside, partition);
      },
    };
  },
  throttled: NO_SERVER,
  slow: 'a write has no time limit',
};
