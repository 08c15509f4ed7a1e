import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { placesNow } from '../../src/cli/commands/fs.ts';
import { uploadMarked } from '../../src/cli/commands/marked-upload.ts';
import { type Clock, fault, systemClock } from '../../src/core/index.ts';
import { finishedUploads, uploadMarkerOf } from '../../src/job/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { command, hurriedClock, shell } from './helpers.ts';

test('a file is made, grown from a path and from stdin, listed, read in part, fetched and removed', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'first.txt'), 'one\ntwo\n');
  const says = async (line: string, stdin?: string): Promise<string> => {
    const { code, stdout, stderr } = await command(cwd, line.split(' '), { stdin });
    t.is(code, 0, stderr);
    return stdout;
  };
  t.regex(await says('fs create notes/a.txt'), /^created notes\/a\.txt \(file id \d+\)\n$/);
  await says('fs append notes/a.txt first.txt');
  t.is(
    await says('fs append notes/a.txt', 'three\n'),
    'appended 6 bytes to notes/a.txt (14 in total)\n',
  );
  t.is(await says('fs cat notes/a.txt'), 'one\ntwo\nthree\n');
  t.is(await says('fs cat notes/a.txt --from 4 --to 7'), 'two');
  await says('fs get notes/a.txt');
  t.is(readFileSync(join(cwd, 'a.txt'), 'utf8'), 'one\ntwo\nthree\n');
  t.like(JSON.parse(await says('fs stat notes/a.txt --json')), { length: 14, trimmedTo: 0 });
  const listed = JSON.parse(await says('fs ls notes/ --json'));
  t.deepEqual(
    listed.map(({ name, writers }: Record<string, unknown>) => [name, writers]),
    [['notes/a.txt', 0]],
  );
  for (const one of ['cat', 'stat --json', 'ls --json']) {
    const [verb, ...flags] = one.split(' ');
    const asInJobs = ['fs', verb, 'hydfs:notes/a.txt', ...flags].join(' ');
    t.is(await says(asInJobs), await says(asInJobs.replace('hydfs:', '')), asInJobs);
  }
  t.regex(await says('fs store'), /^FILE ID +NAME +BYTES +ON\n +\d+ +notes\/a\.txt +14 +local\n$/);
  await says('fs append hydfs:notes/a.txt first.txt');
  await says('fs get hydfs:notes/a.txt again.txt');
  t.is(readFileSync(join(cwd, 'again.txt'), 'utf8'), 'one\ntwo\nthree\none\ntwo\n');
  await says(`fs create jobs/${'7'.repeat(32)}/log`);
  await says('fs create jobs/kept-until');
  await says('fs create jobs/mine');
  const all = await command(cwd, ['fs', 'ls']);
  t.regex(all.stdout, /^NAME .*\njobs\/mine .*\nnotes\/a\.txt .*\n$/);
  t.regex(
    all.stderr,
    /^2 files under jobs\/ not shown; list them with `rainstorm fs ls jobs\/`\n$/,
  );
  t.regex(await says('fs ls jobs/'), /^jobs\/7+\/log /m);
  for (const { name } of JSON.parse(await says('fs ls --json'))) await says(`fs rm ${name}`);
  t.is(await says('fs ls'), '');
});

test('no job reads a file whose upload has not finished', async (t) => {
  const cwd = tmpDir(t);
  const run = (...words: string[]) => command(cwd, words, { stdin: 'n\n1\n' });
  await run('fs', 'create', 'in/a.csv', '-');
  // This is what an upload leaves when it is killed.
  await run('fs', 'create', 'in/b.csv', '-');
  await run('fs', 'create', uploadMarkerOf('in/b.csv'));
  const count = (source: string) =>
    rainstorm(t, ['sql', `SELECT count(*) n FROM '${source}'`], { cwd });
  t.is((await count('hydfs:in')).stdout, '{"n":1}\n');
  t.regex((await count('hydfs:in/b.csv')).stderr, /UPLOAD_UNFINISHED/);
  t.regex((await run('fs', 'create', 'in/b.csv', '-')).stderr, /UPLOAD_UNFINISHED/);
  await run('fs', 'rm', 'in/b.csv');
  await run('fs', 'create', 'in/b.csv', '-');
  t.is((await count('hydfs:in')).stdout, '{"n":2}\n');
});

test('an upload is marked while it runs, and leaves nothing if it is interrupted or fails', async (t) => {
  const fs = await openFiles(simDisk().mount());
  let interrupt = (): void => t.fail('no handler');
  const io = {
    onInterrupt(stop: (signal: NodeJS.Signals) => void) {
      interrupt = () => stop('SIGINT');
      return () => undefined;
    },
  };
  const interrupted = await uploadMarked(fs, 'a', io, async () => {
    t.deepEqual(await finishedUploads(fs, await fs.list('a')), []);
    interrupt();
    return new Promise(() => undefined);
  });
  t.is(interrupted, null);
  const failing = uploadMarked(fs, 'a', io, () => Promise.reject(new Error('cut off')));
  await t.throwsAsync(failing, { message: 'cut off' });
  t.deepEqual(await fs.list(''), []);
});

test('the positional job refuses lines that end with CR alone', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.csv'), 'a,x\rb,y\r');
  const words = 'run . 1 1 count_by_column.py 1 aggregate 1 in.csv false 100 5 25 out.txt true';
  const { code, stderr } = await rainstorm(t, words.split(' '), { cwd });
  t.regex(stderr, /its lines end with CR alone/);
  t.is(code, 2);
});

test('a name that no file can have is refused before anybody is asked', async (t) => {
  const cwd = tmpDir(t);
  const long = 'n'.repeat(2000);
  for (const verb of ['create', 'append', 'cat', 'tail', 'get', 'stat', 'merge', 'rm']) {
    const { code, stderr } = await command(cwd, ['fs', verb, long]);
    t.is(code, 2, verb);
    t.regex(
      oneLine(stderr),
      /^rainstorm: .*it is 2000 bytes long, and the limit is 255.*\n$/,
      verb,
    );
  }
  t.deepEqual(readdirSync(cwd), []);
});

test('who waits for an answer is told so, and whoever gets one at once is not', async (t) => {
  const cwd = tmpDir(t);
  await command(cwd, ['fs', 'create', 'a']);
  const late: Clock = {
    ...systemClock,
    timer: (_delayMs, fire) => {
      queueMicrotask(fire);
      return { cancel: () => undefined };
    },
  };
  for (const words of [['ls'], ['stat', 'a'], ['store'], ['rm', 'a']]) {
    const waited = await command(cwd, ['fs', ...words], { clock: late });
    t.is(waited.code, 0);
    t.regex(waited.stderr, /^no response yet; waiting for .* \(Ctrl-C to cancel\)\n$/, words[0]);
  }
  t.is((await command(cwd, ['fs', 'ls', '--json'])).stderr, '');
});

test('a name cannot colour the screen or move its cursor, neither in a result nor in an error', async (t) => {
  const cwd = tmpDir(t);
  const [name, shown] = ['\u001b[31mred\rname', '\\u001b[31mred\\rname'];
  const steps: [string, number, string][] = [
    ['create', 0, `created ${shown} (file id `],
    ['append', 0, `appended 0 bytes to ${shown} (`],
    ['get', 0, `${shown} -> ${shown} (0 bytes)`],
    ['merge', 0, `merged ${shown}: it has only one replica`],
    ['rm', 0, `removed ${shown}\n`],
    ['ls', 0, `no file name starts with ${shown}\n`],
    ['stat', 1, `rainstorm: there is no file ${shown}; `],
  ];
  for (const [verb, code, said] of steps) {
    const ended = await command(cwd, ['fs', verb, name]);
    t.is(ended.code, code, ended.stderr);
    t.true(`${ended.stdout}${oneLine(ended.stderr)}`.startsWith(said), ended.stdout + ended.stderr);
  }
});

test('files that take long to pass say so on stderr, unless told to be quiet', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'big'), Buffer.alloc(32 * 1024 * 1024, 'some bytes\n'));
  const clock = hurriedClock(t);
  const stdin = 'x'.repeat(16 * 1024 * 1024);
  const steps: [string, RegExp, string?][] = [
    ['fs create a big', /^(storing a: \d+%, [\d.]+ \w+ of 32\.0 MiB, .*\/s, elapsed .*\n)+$/],
    ['fs append a -', /^(appending to a: [\d.]+ \w+, .*\/s, elapsed .*\n)+$/, stdin],
    ['fs get a there', /^(fetching a: \d+%, [\d.]+ \w+ of 48\.0 MiB, .*\/s, elapsed .*\n)+$/],
  ];
  for (const [words, shown, input] of steps) {
    const { code, stdout, stderr } = await command(cwd, words.split(' '), { clock, stdin: input });
    t.is(code, 0, stderr);
    t.regex(stderr, shown);
    t.regex(stdout, /^(created|appended|a -> there) .*\n$/);
  }
  for (const words of ['fs create b big --quiet', 'fs get b --quiet']) {
    t.is((await command(cwd, words.split(' '), { clock })).stderr, '');
  }
  const typed = await command(cwd, ['fs', 'append', 'a'], { clock, stdin, typed: true });
  t.is(typed.stderr, '', 'whoever types needs the screen');
});

test('what fetching finds is replaced only when told so, and never half', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'mine.txt'), 'precious\n');
  await command(cwd, ['fs', 'create', 'a']);
  await command(cwd, ['fs', 'append', 'a'], { stdin: 'new\n' });
  const refused = await command(cwd, ['fs', 'get', 'a', 'mine.txt']);
  t.is(refused.code, 2);
  t.regex(
    oneLine(refused.stderr),
    /^rainstorm: the file .*mine\.txt already exists; .*--overwrite.*\n$/,
  );
  t.is(readFileSync(join(cwd, 'mine.txt'), 'utf8'), 'precious\n');
  const replaced = await command(cwd, ['fs', 'get', 'a', 'mine.txt', '--overwrite']);
  t.is(replaced.code, 0, replaced.stderr);
  t.is(readFileSync(join(cwd, 'mine.txt'), 'utf8'), 'new\n');
  const missing = await command(cwd, ['fs', 'get', 'b', 'there.txt']);
  t.is(missing.code, 1);
  t.regex(oneLine(missing.stderr), /^rainstorm: there is no file b; create it first, .*\n$/);
  t.deepEqual(readdirSync(cwd).sort(), ['.rainstorm', 'mine.txt']);
});

test.serial(
  'the end of a file is shown and followed until Ctrl-C, while another process appends',
  async (t) => {
    const cwd = tmpDir(t);
    await command(cwd, ['fs', 'create', 'log']);
    await command(cwd, ['fs', 'append', 'log'], { stdin: '1\n2\n3\n4\n' });
    const tail = startRainstorm(t, ['fs', 'tail', 'log', '--lines', '2'], { cwd });
    await until(() => tail.stdout() === '3\n4\n', { what: 'the last two lines' });
    const appended = await command(cwd, ['fs', 'append', 'log', '-'], { stdin: '5\n' });
    t.is(appended.code, 0, appended.stderr);
    t.is((await command(cwd, ['fs', 'cat', 'log'])).stdout, '1\n2\n3\n4\n5\n');
    await until(() => tail.stdout() === '3\n4\n5\n', { what: 'what was appended' });
    const follower = startRainstorm(t, ['fs', 'tail', 'log', '--from', '8'], { cwd });
    await until(() => follower.stdout() === '5\n', { what: 'the file from byte 8' });
    t.is((await follower.kill('SIGINT')).code, 0);
    const ended = await tail.kill('SIGINT');
    t.is(ended.code, 0);
    t.is(ended.stderr, '');
  },
);

test.serial('a reader that leaves ends a long output quietly', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'big.txt'), 'a line of some length\n'.repeat(400_000));
  await command(cwd, ['fs', 'create', 'big']);
  await command(cwd, ['fs', 'append', 'big', 'big.txt']);
  const steps = await shell(
    t,
    cwd,
    `rainstorm fs cat big | head -1
    echo "codes \${PIPESTATUS[*]}"
    rainstorm fs tail big --from 0 | head -1
    echo "codes \${PIPESTATUS[*]}"`,
  );
  t.is(steps.stderr, '');
  t.regex(steps.stdout, /^a line of some length\ncodes 0 0\na line of some length\ncodes 0 0\n$/);
});

test.serial('an output that cannot be written is an error', async (t) => {
  const cwd = tmpDir(t);
  await command(cwd, ['fs', 'create', 'a']);
  const ended = await shell(t, cwd, 'rainstorm fs ls > /dev/full');
  t.is(ended.code, 1);
  t.regex(oneLine(ended.stderr), /^rainstorm: no space left while writing standard output; .*\n$/);
});

test.serial('commands at the same time on a directory that nobody owns all succeed', async (t) => {
  const cwd = tmpDir(t);
  await command(cwd, ['fs', 'create', 'a']);
  const all = await Promise.all(
    Array.from({ length: 3 }, () => rainstorm(t, ['fs', 'ls', '--json'], { cwd })),
  );
  for (const { code, stderr, stdout } of all) {
    t.is(code, 0, stderr);
    t.is(JSON.parse(stdout).length, 1);
  }
});

test('what was written has not failed because nobody can say where its copies are', async (t) => {
  const before = {
    name: 'a',
    fileId: 1,
    version: 1,
    replicas: [{ address: 'vm1:7070', ringId: 5 }],
  };
  const after = { ...before, fileId: 2 };
  const outputWith = async (places: () => Promise<typeof after>) =>
    placesNow({ copies: { places } }, 'a', before);
  t.is(await outputWith(async () => after), after);
  const lost = fault('PEER_LOST', { peer: 'vm1:7070', reason: 'it was killed' });
  t.is(await outputWith(() => Promise.reject(lost)), before);
  await t.throwsAsync(
    outputWith(() => Promise.reject(new TypeError('a bug'))),
    { message: 'a bug' },
  );
});
