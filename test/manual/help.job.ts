/** `rainstorm help` prints the manual. */
import test from 'ava';
import { faultTable } from '../../src/core/index.ts';
import { parseBlocks, readPage, renderPage, topics } from '../../src/manual/index.ts';
import { command } from '../cli/helpers.ts';
import { rainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

test('help lists the topics as well as the commands, within 80 columns', async (t) => {
  const { stdout } = await command(tmpDir(t), ['help']);
  for (const word of [...topics, 'verify JOB']) t.true(stdout.includes(`\n  ${word} `), word);
  t.notRegex(stdout, /.{81}/);
});

test('the built program prints an embedded page', async (t) => {
  const { code, stdout } = await rainstorm(t, ['help', 'python'], { cwd: tmpDir(t) });
  t.is(code, 0);
  t.is(stdout, renderPage(readPage('python'), 80));
});

test('every topic of the last release still prints a page or a section', async (t) => {
  const released = `tutorial concepts python cookbook aggregations python-io graphs event-time joins
    keyed-state job-files sources sinks connectors postgres sqlite kafka http s3 parquet operators
    clusters spark operations code-changes monitoring savepoints guarantees commands troubleshooting
    positional spark-reference backfills debugging edit-from-now edit-queries freshness kafka-groups
    kafka-failures kafka-hosted kafka-schemas log-files notebooks output-files positional-jobs postgres-changes
    postgres-mirror release-changes repair-loads running-again scaling schema-files server-views
    sql-kafka telemetry archives cluster-reference postgres-reference`;
  const dir = tmpDir(t);
  for (const name of released.split(/\s+/))
    t.regex((await command(dir, ['help', name])).stdout, /^.+\n[=-]+\n\n./, name);
  const { stdout } = await command(dir, ['help', 'parquet']);
  t.regex(stdout, /^Parquet\n[\s\S]*`rainstorm help files`\)\.\n$/);
  t.notRegex(stdout, /Folders and patterns/);
});

test('help sql prints the page, and sql --help the options of the command', async (t) => {
  t.is((await command(tmpDir(t), ['help', 'sql'])).stdout, renderPage(readPage('sql'), 80));
  t.regex(
    (await command(tmpDir(t), ['sql', '--help'])).stdout,
    /rainstorm sql QUERY[\s\S]*--follow/,
  );
});

test('a misspelled topic gets a suggestion', async (t) => {
  const { code, stderr } = await command(tmpDir(t), ['help', 'clustrs']);
  t.is(code, 2);
  t.regex(stderr, /did you mean clusters\?/);
});

test('help WORD prints the section of that name, and then other passages', async (t) => {
  const { code, stdout } = await command(tmpDir(t), ['help', 'timed']);
  t.is(code, 0);
  t.regex(stdout, /^timed\(\) \(`rainstorm help sql-reference`\)\n-+\n[\s\S]*^`idle` /m);
  t.regex(stdout, /^Stream\.timed \(`rainstorm help api`\)$/m);
});

test('help finds an option, a term, a setting and the answer to a question', async (t) => {
  const dir = tmpDir(t);
  const answers = {
    '--types': /`--types LIST`/,
    dateformat: /`dateformat`[ -]+A `strptime` pattern/,
    backpressure: /This \*backpressure\*/,
    max_slot_wal_keep_size: /`rainstorm help postgres`/,
    'kafka retention': /^Mind the retention/m,
    'how do I rotate a secret?': /^Secrets \(`rainstorm help connectors`\)/m,
  };
  for (const [query, answer] of Object.entries(answers)) {
    const { stdout } = await command(dir, ['help', ...query.split(' ')]);
    t.regex(stdout, answer, query);
  }
});

test("a question in a newcomer's words leads to the guide that answers it", async (t) => {
  const dir = tmpDir(t);
  const guides = {
    'what happens to my table if I run this again?': 'change-a-job',
    'is it exactly once': 'concepts',
    'late data': 'event-time',
    'unit test': 'projects',
    'how do I pause a job': 'production',
    nightly: 'nightly-loads',
    rollback: 'change-a-job',
    udf: 'sql-python',
    'cron overlap': 'nightly-loads',
    'delete processed files': 'nightly-loads',
    'edit table by hand': 'live-tables',
    'move project folder': 'savepoints',
    permissions: 'postgres',
    'already running': 'nightly-loads',
    GDPR: 'production',
    'encryption at rest': 'production',
    pg_upgrade: 'postgres',
    uninstall: 'upgrading',
    'permission denied': 'postgres',
    docker: 'kubernetes',
    'python version': 'install',
    units: 'commands',
    KMS: 's3',
    RDS: 'postgres',
    'stuck step': 'dead-letters',
    'change a job': 'change-a-job',
  };
  for (const [query, guide] of Object.entries(guides)) {
    const { stdout } = await command(dir, ['help', ...query.split(' ')]);
    t.is(/`rainstorm help ([\w-]+)`/.exec(stdout)?.[1], guide, query);
  }
});

test('help errors lists every code, and a search finds an error only by its code', async (t) => {
  const dir = tmpDir(t);
  const { stdout } = await command(dir, ['help', 'errors']);
  for (const code of Object.keys(faultTable)) t.true(stdout.includes(`\n\`${code}\` `), code);
  t.regex((await command(dir, ['help', 'JOB_FAILED'])).stdout, /the job <name> failed/);
  t.notRegex((await command(dir, ['help', 'unreadable'])).stdout, /JOB_FILE_UNREADABLE/);
});

test('every page fits 80 columns outside its code, which is printed unchanged', (t) => {
  for (const topic of topics) {
    const printed = renderPage(readPage(topic), 80);
    const prose = printed.replace(/^```[\s\S]*?^```/gm, '').split('\n');
    t.deepEqual(
      prose.filter((line) => line.length > 80 || line.includes('](')),
      [],
    );
    for (const block of parseBlocks(readPage(topic))) {
      if (block.kind === 'code') t.true(printed.includes(`\n${block.text}`), block.text);
    }
  }
});
