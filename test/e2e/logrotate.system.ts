/** Debian's logrotate with its usual settings, while a job follows the log and while none does. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync } from 'node:fs';
import { systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { findProgram } from './helpers/machine.ts';
import { Place, range, same } from './helpers/place.ts';

const logrotate =
  findProgram('logrotate') ?? ['/usr/sbin/logrotate'].find((path) => existsSync(path)) ?? null;

const ways = {
  'create, compress, delaycompress': 'create\ncompress\ndelaycompress',
  'create, compress': 'create\ncompress',
  copytruncate: 'copytruncate\ncompress\ndelaycompress',
  dateext: 'create\ndateext\ndateformat -%Y%m%d-%s',
};

for (const [title, settings] of Object.entries(ways)) {
  testUnless(
    logrotate === null ? 'logrotate is not installed' : null,
    `a log that logrotate rotates is followed without a gap: ${title}`,
    async (t) => {
      const place = new Place(t);
      const path = place.write('app.log', '');
      place.write('rotate.conf', `"${path}" {\nrotate 9\nmissingok\nnotifempty\n${settings}\n}\n`);
      const written: string[] = [];
      const write = (): void => {
        for (const _ of range(0, 3)) {
          written.push(`line ${written.length}`);
          appendFileSync(path, `${written.at(-1)}\n`);
        }
      };
      let second = 0;
      const rotate = async (): Promise<void> => {
        // logrotate names files by the second
        const now = (): number => Math.floor(systemClock.wall() / 1000);
        await until(() => now() > second, { what: 'the next second' });
        const state = place.path('state');
        execFileSync(logrotate ?? '', ['-f', '-s', state, place.path('rotate.conf')]);
        second = now();
      };
      const sink = { file: 'out.txt', format: 'value' };
      const sources = [{ file: 'app.log', follow: true }];
      const words = place.job({ sources, stages: [same], sink });
      for (const _ of range(0, 2)) {
        const running = place.start(words);
        for (const _turn of range(0, 2)) {
          write();
          await place.untilLines(written.length);
          await rotate();
        }
        write();
        await place.untilLines(written.length);
        running.interrupt();
        t.is((await running.ended).code, 0, running.stderr());
        write();
        await rotate(); // nobody follows it now
        write();
      }
      const last = place.start(words);
      await place.untilLines(written.length);
      last.interrupt();
      t.is((await last.ended).code, 0, last.stderr());
      t.deepEqual(place.lines(), written);
    },
  );
}
