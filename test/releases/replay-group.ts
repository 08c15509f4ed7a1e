import test from 'ava';
import { scaled } from '../helpers/soak.ts';
import { examples, pages, readme } from '../manual/pages.ts';
import { EXECUTABLE } from '../package/installation.ts';
import { replay } from './compare.ts';
import { groupOf, readPrograms } from './corpus.ts';
import { readDifferences } from './differences.ts';
import { programsOfPage } from './manual.ts';
import { withoutRepeats } from './repeats.ts';
import { Services } from './services.ts';

const currentPages = [readme, examples, ...pages].flatMap(({ path, text }) =>
  programsOfPage('current', path, text),
);

/** Declares a test for each program of `group`. Returns the services that they share. */
export function replayGroup(group: string): Services {
  const differences = readDifferences();
  const services = new Services();
  test.after.always(() => services.close());
  const stored = readPrograms();
  const programs = scaled(withoutRepeats(stored, currentPages), stored);
  for (const program of programs.filter((each) => groupOf(each) === group)) {
    test.serial(`${program.name} does what its releases did`, async (t) => {
      t.deepEqual(await replay(program, differences, { rainstorm: [EXECUTABLE], services }), []);
    });
  }
  return services;
}
