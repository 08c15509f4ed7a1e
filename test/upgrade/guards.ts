/** A bug for each adapter of an old format, and the test that must detect it. */

export const ENGINE = 'src/upgrade';
export const PACKAGE = 'operators/rainstorm/upgrade';
const STORED_FORMS = 'test/upgrade/stored-forms.test.ts';
const STORED_JOBS = 'test/upgrade/stored-jobs.smoke.ts';

export interface Guard {
  readonly file: string;
  /** a part of the title of one test */
  readonly title: string;
  /** by adapter, a text and its replacement */
  readonly bugs: Readonly<Record<string, readonly [string, string]>>;
}

export const GUARDS: readonly Guard[] = [
  {
    file: 'test/job-manager/stored/job-disk.test.ts',
    title: 'a job that ended before expiry first ran',
    bugs: {
      [`${ENGINE}/job-manager/log-expiry.ts`]: ['.createdAt - FIRST', '.createdAt * 0 - FIRST'],
    },
  },
  {
    file: 'test/upgrade/reorder-job.test.ts',
    title: 'only a job with several tasks and a key',
    bugs: { [`${ENGINE}/job-manager/reorder-job.ts`]: ['> UNORDERED_API', '>= UNORDERED_API'] },
  },
  {
    file: 'test/output-files/hydfs-file.test.ts',
    title: 'a file whose multi-line cells',
    bugs: { [`${ENGINE}/output-files/escaped-cells.ts`]: [' && written === expected', ''] },
  },
  {
    file: 'test/upgrade/advertised-features.test.ts',
    title: 'a node advertises every feature',
    bugs: { [`${ENGINE}/advertised-features.ts`]: [' standbys', ''] },
  },
  {
    file: 'test/upgrade/stored-spec.test.ts',
    title: 'a clock and a join of unknown kinds',
    bugs: { [`${ENGINE}/job/stored-spec.ts`]: ['byArrival: true', 'byArrival: false'] },
  },
  {
    file: 'test/upgrade/stored-spec.test.ts',
    title: 'says of which tables of changes it shows new columns',
    bugs: {
      [`${ENGINE}/job/shown-columns.ts`]: ['known_fields).length > 0', 'known_fields).length >= 0'],
    },
  },
  {
    file: 'test/upgrade/python-api.test.ts',
    title: 'each limit ends',
    bugs: { [`${ENGINE}/python-api.ts`]: ['pythonApi <= 3', 'pythonApi < 3'] },
  },
  {
    file: 'test/job/positional.test.ts',
    title: 'a command line that format 1 began',
    bugs: { [`${ENGINE}/job/positionals.ts`]: ['args: words', 'args: []'] },
  },
  {
    file: 'test/upgrade/unrecorded-url.test.ts',
    title: 'an added, edited or removed setting',
    bugs: { [`${ENGINE}/job-manager/unrecorded-url.ts`]: ["fit === 'unknown'", 'false'] },
  },
  {
    file: 'test/upgrade/unreadable-jobs.test.ts',
    title: 'an unreadable job is forgotten',
    bugs: { [`${ENGINE}/job-manager/unreadable-jobs.ts`]: ['tasks.size > 0 || ', ''] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'test_narrow_groups',
    bugs: { [`${PACKAGE}/join_keys.py`]: ['text != text_of_key(key)', 'False'] },
  },
  {
    file: 'test/upgrade/csv.test.ts',
    title: 'a table of CSV rows',
    bugs: { [`${ENGINE}/csv-table.ts`]: ["text.toString('latin1')", 'text.toString()'] },
  },
  {
    file: 'test/upgrade/csv.test.ts',
    title: 'the stored decision',
    bugs: { [`${ENGINE}/headers.ts`]: ['stored.sources[i]', 'stored.sources[0]'] },
  },
  {
    file: STORED_FORMS,
    title: 'continues text keys',
    bugs: {
      [`${ENGINE}/text-keys.ts`]: ['&& !matches', '&& matches'],
      [`${ENGINE}/job/data-formats.ts`]: ['hasTextKeys === true', 'hasTextKeys === false'],
    },
  },
  {
    file: STORED_FORMS,
    title: 'logs CSV rows',
    bugs: { [`${ENGINE}/kernels/record-row.ts`]: ['return !isText &&', 'return'] },
  },
  {
    file: STORED_FORMS,
    title: 'a former trace',
    bugs: { [`${ENGINE}/job/dead-letters.ts`]: ['that stay', 'that stayed'] },
  },
  {
    file: STORED_FORMS,
    title: 'former positions',
    bugs: { [`${ENGINE}/connectors/progress.ts`]: ['.offset < (', '.offset <= ('] },
  },
  {
    file: STORED_FORMS,
    title: 'without a heartbeat',
    bugs: { [`${ENGINE}/storage/lock-owner.ts`]: ['|| me.localDisk', '|| !me.localDisk'] },
  },
  {
    file: 'test/upgrade/job-causes.test.ts',
    title: 'each sentence that a release stored',
    bugs: { [`${ENGINE}/job-causes.ts`]: ['Number(task[2])', '0'] },
  },
  {
    file: 'test/upgrade/times.test.ts',
    title: 'a dead letter shows the record',
    bugs: { [`${ENGINE}/times.ts`]: ['key: textOf(key)', 'key'] },
  },
  {
    file: 'test/sdk/slots.test.ts',
    title: 'both sides find the same slots',
    bugs: { [`${PACKAGE}/format2/slots.py`]: ['found >> 13', 'found >> 12'] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'graph/test_aggregated_values.py',
    bugs: { [`${PACKAGE}/aggregate_states.py`]: ['if values and not', 'if values and'] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'upgrade/test_watermarks.py',
    bugs: { [`${PACKAGE}/watermarks.py`]: ['and not table.node', 'and table.node'] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'upgrade/test_unsorted_maps.py',
    bugs: { [`${PACKAGE}/unsorted_maps.py`]: ['name not in exempt', 'name in exempt'] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'sql/test_sql_stored_plans.py',
    bugs: {
      [`${PACKAGE}/bindings.py`]: ["'grows': grows", "'grows': rule"],
      [`${PACKAGE}/plan_facts.py`]: ['int(gap[1])', '0'],
    },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'state/test_lambdas.py',
    bugs: { [`${PACKAGE}/function_code.py`]: ['== wanted]', '!= wanted]'] },
  },
  {
    file: 'test/sdk/python.test.ts',
    title: 'upgrade/test_latest_join.py',
    bugs: { [`${PACKAGE}/latest_join.py`]: ['if self._old.is_empty():', 'if True:'] },
  },
  {
    file: STORED_JOBS,
    title: 'job sliding of',
    bugs: { [`${ENGINE}/replay-source.ts`]: ['records === 0', 'records >= 0'] },
  },
  {
    file: STORED_JOBS,
    title: 'job sliding-tasks of',
    bugs: {
      [`${PACKAGE}/format2/__init__.py`]: ['else aggregates,', 'else [],'],
      [`${PACKAGE}/format2/lines.py`]: [
        'keys, events, newest, records',
        'keys, newest, events, records',
      ],
      [`${PACKAGE}/format2/state.py`]: ['states.get(start, {})', '{}'],
    },
  },
  {
    file: STORED_JOBS,
    title: 'job dead-letters of',
    bugs: {
      [`${ENGINE}/escaped-lines.ts`]: ['each.payload,', 'each.payload.subarray(0, 0),'],
      [`${PACKAGE}/escaped_lines.py`]: ['else keys, events', 'else [0] * len(values), events'],
      [`${PACKAGE}/stages.py`]: ["if 'dataFormat' in head:", 'if head:'],
    },
  },
  {
    file: STORED_JOBS,
    title: 'job forwarded of',
    bugs: { [`${PACKAGE}/forwarded_blocks.py`]: ['pick(values)]', 'pick(values[::-1])]'] },
  },
];
