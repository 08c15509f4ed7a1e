import test from 'ava';
import { scaled } from '../helpers/soak.ts';
import { examples, pages, readme } from '../manual/pages.ts';
import { EXECUTABLE } from '../package/installation.ts';
import { replay } from './compare.ts';
import { groupOf, readPrograms } from './corpus.ts';
import { readDifferences } from './differences.ts';
import { isShownIn, programsOfPage } from './manual.ts';
import type { Program } from './program.ts';
import { Services } from './services.ts';

/** These run in any case, so that the executable meets each kind of server. */
const ALWAYS_REPLAYED = /^manual\/(?:sql-kafka|kafka-schemas|s3|http|materialized-views)-/;

const currentPages = [readme, examples, ...pages].flatMap(({ path, text }) =>
  programsOfPage('current', path, text),
);

/** The tests in test/manual run such a program already, until its page is edited. */
function isRepetition(program: Program): boolean {
  return !ALWAYS_REPLAYED.test(program.name) && isShownIn(currentPages, program);
}

/** Declares a test for each program of `group`. Returns the services that they share. */
export function replayGroup(group: string): Services {
  const differences = readDifferences();
  const services = new Services();
  test.after.always(() => services.close());
  const programs = readPrograms().filter((program) => groupOf(program) === group);
  const distinct = programs.filter((program) => !isRepetition(program));
  for (const program of scaled(distinct, programs)) {
    test.serial(`${program.name} does what its releases did`, async (t) => {
      t.deepEqual(await replay(program, differences, { rainstorm: [EXECUTABLE], services }), []);
    });
  }
  return services;
}
