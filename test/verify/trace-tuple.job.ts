/** The way of single tuples through a job that has run, as `rainstorm trace` tells it. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import { oneLine } from '../helpers/one-line.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const CLEAN = `import sys
for line in sys.stdin:
    if line.startswith('key: '):
        key = line
    elif 'bad' in line:
        raise ValueError('bad')
    elif 'none' in line:
        print('filter', flush=True)
    else:
        sys.stdout.write('emit\\n' + key + line + 'forward\\n' + key + line)
        sys.stdout.flush()
`;
const STREAM = `import rainstorm
records = rainstorm.lines()
@records.filter
def good(text):
    return text == 'good'
records.run()
`;
const lines = Array.from({ length: 40 }, (_, i) => ['good', 'none', 'bad'][i === 7 ? 2 : i % 2]);

async function ran(t: ExecutionContext, last: string, clean = CLEAN) {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.txt'), `${lines.join('\n')}\n`);
  writeFileSync(join(cwd, 'clean.py'), clean);
  writeFileSync(
    join(cwd, 'job.yaml'),
    `name: sensors
sources: [{ file: in.txt }]
stages:
  - { name: clean, type: transform, run: clean.py, tasks: 2 }
  - ${last}
sink: { file: out.txt }
`,
  );
  const { code, stderr } = await command(cwd, ['run', 'job.yaml', '--quiet']);
  t.is(code, clean === CLEAN ? 4 : 0, stderr);
  return async (tuple: string): Promise<string[]> => {
    const ended = await command(cwd, ['trace', 'sensors', tuple, '--json']);
    if (ended.code !== 0) return [oneLine(ended.stderr)];
    const steps: { where: string; says: string }[] = JSON.parse(ended.stdout);
    return steps.map(({ where, says }) => `${where} ${says}`);
  };
}

test('a tuple is followed to its results, to the stage that gave nothing, or to its end', async (t) => {
  const way = await ran(t, '{ name: same, type: transform, run: identity }');
  const [read, made, took, got, ...more] = await way('in.txt:4');
  t.regex(read, /^in\.txt line 5 went to clean\[[01]\]$/);
  t.regex(made, /^clean\[[01]\] emitted 2 records to same\[0\]$/);
  t.is(took, 'same[0] processed it');
  t.regex(got, /^out\.txt got \d+ lines for its batch, starting at byte \d+$/);
  t.deepEqual(more, []);
  t.regex(
    (await way('in.txt:5')).join('; '),
    /^in\.txt line 6 .*; clean\[[01]\] processed it and emitted nothing$/,
  );
  t.regex(
    (await way('in.txt:7-1')).join('; '),
    /; clean\[[01]\] dead letter: its operator exited with 1$/,
  );
  t.deepEqual(await way('in.txt:40'), ['in.txt has no line 41']);
  t.regex((await way('other.txt:4'))[0], /job sensors has no source record other\.txt:4; use/);
});

test('the way of a tuple ends at a Python stream, which does not say what its results were made of', async (t) => {
  const way = await ran(t, '{ name: same, type: transform, run: identity }', STREAM);
  const filtered = await way('in.txt:5');
  t.regex(filtered.at(-1) ?? '', /^clean\[[01]\] processed it; a Python stream does not link/);
});

test('an aggregate at the end has taken it, with a batch of results', async (t) => {
  const way = await ran(t, '{ name: count, type: aggregate, run: count_by_key }');
  const [, made, took, got] = await way('in.txt:4');
  t.regex(made, /to count\[0\]$/);
  t.is(took, 'count[0] processed it');
  t.regex(got, /^out\.txt got \d+ lines for its batch$/);
});

test('an aggregate that has given no result yet has not lost the tuple', async (t) => {
  const way = await ran(t, '{ name: sum, type: aggregate, run: filter, args: [no such text] }');
  const [, , took, ...more] = await way('in.txt:4');
  t.is(took, 'sum[0] aggregated it and has not emitted a result yet');
  t.deepEqual(more, []);
});

test('a tuple whose results have been trimmed is not given a later batch', async (t) => {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'in.jsonl'), `{"text":"${'x'.repeat(10_000)}"}\n`.repeat(9000)); // over a segment
  const job =
    "import rainstorm\nrainstorm.jsonl('in.jsonl').to('sqlite:out.db/t')\nrainstorm.run()";
  writeFileSync(join(cwd, 'load.py'), job);
  const { code, stderr } = await command(cwd, ['run', 'load.py', '--quiet']);
  t.is(code, 0, stderr);
  const { stdout } = await command(cwd, ['trace', 'load', 'in.jsonl:0', '--json']);
  t.regex(JSON.parse(stdout).at(-1).says, /processed it; the log has been trimmed/);
});
