/** Which command a line means, and which options it was given. */
import test from 'ava';
import { readCommandLine } from '../../src/cli/command-line.ts';
import { commands } from '../../src/cli/commands.ts';
import { commandOf } from '../../src/cli/index.ts';

const names = Object.keys(commands);

test('no command is taken for the worker of the positional form', (t) => {
  for (const name of names.filter((each) => each !== 'run')) {
    const words = [...name.split(' '), '3', '4'];
    t.false(readCommandLine(words, names).positional, name);
  }
  t.true(readCommandLine(['worker', '3', '4'], names).positional);
});

test('a job file with many options is no positional form', (t) => {
  const options = '--data d --sync os --threads 2 --transport tcp --quiet --overwrite --restart';
  const { positional, words, flags, given } = readCommandLine(
    ['run', 'job.yaml', ...options.split(' ')],
    names,
  );
  t.false(positional);
  t.deepEqual(words, ['run', 'job.yaml']);
  t.like(flags, { data: 'd', sync: 'os', threads: 2, transport: 'tcp', quiet: true });
  t.deepEqual(given, ['data', 'sync', 'threads', 'transport', 'quiet', 'overwrite', 'restart']);
});

test('options are called in messages as they are typed', (t) => {
  for (const [words, says] of [
    [['--key-fil', 'x'], /did you mean --key-file\?/],
    [['--unrestart'], /did you mean --no-restart\?/],
    [['--no-overwrit'], /did you mean --no-overwrite\?/],
    [['--undoo'], /did you mean --undo\?/],
    [['--repair-rate', 'fast'], /--repair-rate must be a whole number/],
    [['--key-file'], /--key-file requires a value/],
  ] as const) {
    t.throws(() => readCommandLine(words, names), { message: says });
  }
});

test('a lone dash is the value of an option that takes one, and otherwise a word', (t) => {
  const line = readCommandLine(['plan', 'q.sql', '--write-schema', '-', '--overwrite', '-'], names);
  t.is(line.flags.writeSchema, '-');
  t.deepEqual(line.words, ['plan', 'q.sql', '-']);
});

test('--follow takes a list of tables, and another switch refuses a value', (t) => {
  const flagsOf = (option: string) => readCommandLine(['sql', 'FROM t', option], ['sql']).flags;
  t.like(flagsOf('--follow=orders,items'), { follow: true, followed: ['orders', 'items'] });
  t.like(flagsOf('--follow=false'), { follow: false, followed: undefined });
  t.throws(() => flagsOf('--overwrite=yes'), { message: /--overwrite takes no value/ });
});

test('the options and commands of other tools are refused with our spelling', (t) => {
  const remedies = {
    'rm old': /rainstorm clean JOB --yes/,
    'tasks --format json': /; use --json/,
    'dlq show load -o bad.csv': /use --format, and end the command with > FILE/,
    'run a.py --dead-letter bad.jsonl': /--dead-letter; remove it.*rainstorm dlq show JOB/,
    'run a.py --dead-leter bad.jsonl': /--dead-after.*otherwise remove it/,
    'run a.py --fresh': /--fresh; use --restart/,
    'run a.py --from-beginning': /use --restart/,
    'run a.py --min-price 50': /write --args='--min-price VALUE'/,
    'run a.sql --noheader': /--no-header/,
    'run a.sql --var=day=1': /--var; pass --param/,
    'run a.sql -o a.csv -o b.csv': /further outputs with COPY/,
  };
  for (const [words, message] of Object.entries(remedies))
    t.throws(() => commandOf(readCommandLine(words.split(' '), names)), { code: 'USAGE', message });
});

test('one error answers every unknown option, by its name or by its subject', (t) => {
  const argv = ['run', 'job.py', '--checkpoint-dir=a', '--folow', '--num-workers', '2', '--zzz'];
  t.throws(() => readCommandLine(argv), {
    message:
      /--checkpoint-dir; .*--data DIR.*; --folow is also unknown \(did you mean --follow\?\); --num-workers is also unknown: use --tasks N; --zzz is also unknown/,
  });
});
