import test from 'ava';
import { scaled } from '../helpers/soak.ts';
import { examples, pages, readme } from '../manual/pages.ts';
import { EXECUTABLE } from '../package/installation.ts';
import { replay } from './compare.ts';
import { groupOf, readPrograms } from './corpus.ts';
import { isShownIn, programsOfPage } from './manual.ts';
import { Services } from './services.ts';

const currentPages = [readme, examples, ...pages].flatMap(({ path, text }) =>
  programsOfPage(path, text),
);

/** No other test has the executable use a schema registry or S3. */
const ALWAYS_REPLAYED = ['manual/kafka', 'manual/s3'];

/** Declares a test for each program of `group`. Returns the services that they share. */
export function replayGroup(group: string): Services {
  const services = new Services();
  test.after.always(() => services.close());
  const stored = readPrograms();
  // The tests of the manual run the other programs, until their pages are edited.
  const unshown = stored.filter(
    (program) => ALWAYS_REPLAYED.includes(program.name) || !isShownIn(currentPages, program),
  );
  const programs = scaled(unshown, stored);
  for (const program of programs.filter((each) => groupOf(each) === group)) {
    test.serial(`${program.name} does what the last release did`, async (t) => {
      t.deepEqual(await replay(program, { rainstorm: [EXECUTABLE], services }), []);
    });
  }
  return services;
}
