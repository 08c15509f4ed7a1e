/**
 * The tests have two halves. `npm test` runs the short one, with a case of every
 * guarantee. `npm run test:long` runs the long one, which has further kills, partitions and whole jobs.
 * `npm run soak:series` runs the long one with the repetition that CI has no time for: the files of
 * `SOAK_ONLY`, and all seeds of the Python tests. `.ci/run` says which long tests a slow machine omits.
 *
 * A test is short, unless its title ends with `@long`. In the files of `SERIES` it is the other way
 * round: a test is long, unless its title ends with `@short`. Python tests use test/sdk/halves.py.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from './setup.mjs';

const NAMES = {
  cli: 'cluster-results cluster-run cluster-uploads files live-job op-new projects',
  cluster: `addresses control detection format-2 format-3 format-4 format-4-servers freshness from-now graphs
    intruders jobs-cut jobs-killed loss mismatch nexmark points queries start time transfers`,
  'connectors/http': 'proxy sources webhook',
  'connectors/kafka': 'kafka time-recipes',
  'connectors/parquet': 'jobs logged-groups query-values stored-groups',
  'connectors/postgres': `converted-columns copy-text json-nulls postgres-advice postgres-commits
    postgres-jobs postgres-locks postgres-lookups postgres-migrations
    postgres-mirror postgres-rebuild postgres-restores postgres-result-tables
    postgres-stops postgres-switch postgres-time postgres-versions postgres-views`,
  'connectors/s3': 's3-jobs',
  'connectors/sqlite': 'sqlite-sink',
  crash: `csv-kills daily-kills failpoints faults folder-kills followed-folder own-state-kills
    planted random-kills results rotation row-group-kills split-kills stream-kills table-kills`,
  e2e: `after-run container csv-output deletions destinations earlier-warnings elastic failed-calls failures folders
    follow format-1-long format-2-long format-3-long format-4-fcae8d84 format-4-long format-4-plans full-disk graphs
    grouped held-queries limits lookup-tables new-files nightly-loads operators own-state pipes python-graphs query-over query-parts
    query-columns query-from-now query-loads query-lookups query-rebuild query-rollbacks query-script query-sinks query-step query-step-edits query-tables query-versions random-graphs
    replicas requirements reruns same-result savepoint-retries slow-operators sources stream-files stream-inputs streams summary text topologies two-jobs
    two-machines update`,
  manual: 'lake-recipe',
  node: 'guest-files',
  outcomes: 'reworded',
  page: 'browser charts-browser dashboard view-costs views-browser',
  'old-formats': 'planted',
  provision: 'bare-hosts faults portable shared-disk up',
  sdk: 'from-python',
  sim: 'membership-published retry-planted',
  storage: 'lock-planted',
};

/** Relative to the project. */
export const SERIES = Object.entries(NAMES).flatMap(([folder, names]) =>
  names.split(/\s+/).map((name) => `test/${folder}/${name}.test.ts`),
);

/** The files whose long tests only `npm run soak:series` runs. */
export const SOAK_ONLY = [
  // These repeat other tests with a planted change.
  'test/crash/planted.test.ts',
  'test/old-formats/planted.test.ts',
  'test/outcomes/reworded.test.ts',
  'test/sim/worker.test.ts',
  // These take further samples of what their short tests check.
  'test/connectors/decimal-check.test.ts',
  'test/connectors/parquet/write-routes.test.ts',
  'test/connectors/postgres/views/translation.test.ts',
  'test/outcomes/outcomes.test.ts',
];

/** test/helpers/skip.ts appends its reason to a title. */
const TAG = / @(short|long)(?: \(skipped: .*)?$/s;
const IMPORTED_CASES = /^import '(.*-cases\.ts)';$/gm;

/** Whether the test file has tests of `half`, judged by its text and that of the cases it imports. */
export function hasHalf(half, file) {
  if (half === defaultHalf(file)) return true;
  const text = readFileSync(join(root, file), 'utf8');
  const cases = [...text.matchAll(IMPORTED_CASES)].map(([, path]) =>
    readFileSync(join(root, dirname(file), path), 'utf8'),
  );
  return [text, ...cases].some((one) => one.includes(`@${half}`));
}

/**
 * Whether the test of `file` with `title` belongs to `half`.
 * @throws if the run of its own half would not load the file, so that the test would never run
 */
export function isInHalf(half, file, title) {
  const own = TAG.exec(title)?.[1] ?? defaultHalf(file);
  if (own !== half && !hasHalf(own, file))
    throw new Error(`"${title}" would never run: write @${own} in ${file} itself, not in a helper`);
  return own === half;
}

function defaultHalf(file) {
  return SERIES.includes(file) ? 'long' : 'short';
}
