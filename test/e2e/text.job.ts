/** Unix filters as stages, compared with what the same words make of the file in a shell. */
import { execFileSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import test from 'ava';
import { Place, range } from './helpers/place.ts';

const animals = ['cat', 'dog', 'big dog', 'the cat and a dog', 'DEBUG cat'];
const text = range(0, 20_000)
  .map((i) => `${animals[(i * i) % animals.length]} ${i % 97}\n`)
  .join('');

const stages = [
  { name: 'pick', type: 'filter', run: 'grep', args: ['-v', 'DEBUG'] },
  { name: 'words', type: 'transform', run: 'tr', args: ['-s', ' ', '\n'], tasks: 2 },
  { name: 'count', type: 'aggregate', run: './count.sh' },
].map((stage) => ({ ...stage, protocol: 'text' }));

for (const exactlyOnce of [true, false]) {
  const mode = exactlyOnce ? 'exactly once' : 'at least once';
  test.serial(`grep, tr and sort count words as in a shell (${mode})`, async (t) => {
    const place = new Place(t);
    place.write('in.txt', text);
    chmodSync(place.write('count.sh', '#!/bin/sh\nsort | uniq -c\n'), 0o755);
    const sink = { file: 'out.txt', format: 'value' };
    await place.done(
      t,
      place.job({ name: 'words', sources: ['in.txt'], stages, sink, exactlyOnce }),
    );
    const shell = "grep -v DEBUG in.txt | tr -s ' ' '\\n' | sort | uniq -c";
    const env = { ...process.env, LC_ALL: 'C.UTF-8' };
    t.is(place.text(), execFileSync('sh', ['-c', shell], { cwd: place.dir, env }).toString());
    const { stdout } = await place.run(['verify', 'words']);
    t.notRegex(stdout, /REFUTED/);
    if (exactlyOnce) t.regex(stdout, /PROVED/);
  });
}

test.serial('whoever sorts batches is told how to sort the whole input', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'b\na\n');
  const sort = { name: 'order', type: 'transform', run: 'sort', protocol: 'text' };
  const said = await place.done(t, place.job({ sources: ['in.txt'], stages: [sort] }));
  t.regex(said, /order runs sort on each batch of its input; use `type: aggregate`/);
});

test.serial('a line keeps its key through two filters, whatever fails before it', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'cat\nbad\ndog\nbig dog\nbig cat\n');
  const script = "#!/bin/sh\nawk '/bad/ { exit 3 } !/^dog/'\n";
  chmodSync(place.write('check.sh', script), 0o755);
  const filters = [
    { name: 'check', run: './check.sh' },
    { name: 'pick', run: 'grep', args: ['big'] },
  ].map((stage) => ({ ...stage, type: 'filter', protocol: 'text' }));
  const sink = { file: 'out.txt', format: 'kv' };
  await place.doneWithLetters(
    t,
    place.job({ name: 'keys', sources: ['in.txt'], stages: filters, sink }),
  );
  t.is(place.text(), 'in.txt:3: big dog\nin.txt:4: big cat\n');
});
