/** The spellings that users bring from other tools: -o, the options of COPY, /dev/stdin and --silent. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync } from 'node:fs';
import { zstdDecompressSync } from 'node:zlib';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { rainstorm, rainstormCommand, startProcess, startRainstorm } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const SHOW = 'import rainstorm\nrainstorm.jsonl().run()\n';

function gunzip(place: Place, name: string): string {
  return execFileSync('gzip', ['-dc', place.path(name)], { encoding: 'utf8' });
}

test.serial('a compressed file is valid at a kill, and has each row once after it', async (t) => {
  const place = new Place(t);
  place.write('show.py', SHOW);
  const input = place.write('in.jsonl', '{"a":1}\n');
  const words = ['run', 'show.py', 'in.jsonl', '--follow', '-o', 'out.tsv.gz', '--silent'];
  const env = { RAINSTORM_FAILPOINT: 'table.before-rename:2' };
  const killed = startRainstorm(t, words, { cwd: place.dir, env });
  await until(() => existsSync(place.path('out.tsv.gz')), { what: 'the first file' });
  appendFileSync(input, '{"a":2}\n');
  t.like(await killed.ended, { signal: 'SIGKILL', stderr: '' });
  t.is(gunzip(place, 'out.tsv.gz'), 'a\n1\n');

  appendFileSync(input, '{"a":3,"b":"x"}\n');
  const resumed = place.start(words);
  await until(() => gunzip(place, 'out.tsv.gz').includes('x'), { what: 'the third row' });
  await place.done(t, ['stop', 'show']);
  t.is((await resumed.ended).code, 0);
  t.is(gunzip(place, 'out.tsv.gz'), 'a\tb\n1\t\n2\t\n3\tx\n');
  t.deepEqual(place.files(), ['in.jsonl', 'out.tsv.gz', 'show.py']);
  await place.done(t, ['verify', 'show']);
});

test.serial('a compressed HyDFS file is completed after a kill', async (t) => {
  const place = new Place(t);
  place.write('show.py', SHOW);
  place.write('in.jsonl', '{"a":1}\n');
  const words = ['run', 'show.py', 'in.jsonl', '-o', 'hydfs:out.csv.zst'];
  const env = { RAINSTORM_FAILPOINT: 'publish.before-append:2' };
  t.is((await rainstorm(t, words, { cwd: place.dir, env })).signal, 'SIGKILL');
  await place.done(t, words);
  t.is((await place.run(['sql', "FROM 'hydfs:out.csv.zst'"])).stdout, '{"a":1}\n');
});

test.serial("COPY takes DuckDB's options, and warns of a misleading name", async (t) => {
  const place = new Place(t);
  const script = `CREATE VIEW v AS SELECT 1 AS a, 'x|y' AS b;
    COPY v TO 'bare.txt' (HEADER 0, SEP '|');
    COPY v TO 'tabs.csv.gz' (FORMAT csv, HEADER, DELIMITER '\\t');
    COPY v TO 'parts/' (FORMAT csv, COMPRESSION ZSTD);
    COPY v TO 'plain.csv.gz' (FORMAT csv);`;
  const stderr = await place.done(t, ['sql', script, '--silent']);
  t.is(stderr, '');
  t.is(place.text('bare.txt'), '1|"x|y"\n');
  t.is(gunzip(place, 'tabs.csv.gz'), 'a\tb\n1\tx|y\n');
  t.is(gunzip(place, 'plain.csv.gz'), 'a,b\n1,x|y\n');
  const part = readdirSync(place.path('parts')).find((name) => name.endsWith('.csv.zst'));
  t.is(zstdDecompressSync(place.bytes(`parts/${part}`)).toString(), 'a,b\n1,x|y\n');
});

test.serial('/dev/stdin reads a pipe, and --silent still reports dead letters', async (t) => {
  const words = ['sql', "FROM '/dev/stdin'", '--types', 'n=INT', '--silent'];
  const pipeline = [
    'sh',
    '-c',
    'printf "n\\n1\\nx\\n" | "$@"',
    'sh',
    ...rainstormCommand(),
    ...words,
  ];
  const ran = await startProcess(t, pipeline, { cwd: new Place(t).dir }).ended;
  t.like(ran, { code: 4, stdout: '{"n":1}\n' });
  t.regex(ran.stderr, /^ +first failed record: .*lack 1 failed record/s);
  t.notRegex(ran.stderr, /records in|starts/);
});

test.serial('a first row that may be a record is refused, unless the query names it', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'word,kind\nnice,kind\ncat,noun\n');
  const refused = await place.run(['sql', "SELECT count(*) FROM 'in.csv'"]);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /'kind' could be data.*header := true/s);
  const named = await place.run(['sql', "SELECT count(kind) AS n FROM csv('in.csv')"]);
  t.is(named.stdout, '{"n":2}\n', named.stderr);
});

test.serial('stdin is refused under two names', async (t) => {
  const { code, stderr } = await new Place(t).run(['sql', "FROM '-' a, '/dev/stdin' b"]);
  t.is(code, 2);
  t.regex(stderr, /two sources read stdin/);
});

test.serial('COPY writes to /dev/stdout', async (t) => {
  const script = "COPY (SELECT 1 AS a, 2 AS b) TO '/dev/stdout' (DELIMITER '|')";
  t.like(await new Place(t).run(['sql', script]), { code: 0, stdout: 'a|b\n1|2\n' });
});
