/** Every test belongs to a tier, and the tiers of a plain `npm test` need nothing that could be missing. */
import { posix } from 'node:path';
import { DEFAULT_TIERS, isTestFile, tierOf } from '../../../scripts/lib/test-tiers.mjs';
import { type Source, stringAt, type Verdict } from './source.ts';

/** Matches up to the opening quote of an import that is evaluated. */
const IMPORT = /^(?:import |(?:import|export) (?!type )[^;']* from )'/gm;
/** A default import of ava, or a call such as `testUnless(` or `kafkaTest(`. */
const DECLARES_TESTS = /^import test\b|^\s*(?:test[A-Z]\w*|\w+Test)\(/m;
const SKIP_HELPER = 'test/helpers/skip.ts';

/** A file that declares tests has the suffix of a tier, or a file with such a suffix imports it. */
export function checkTestsAreLoaded(files: readonly Source[]): Verdict {
  const imports = importsByPath(files);
  const loaded = loadedBy([...imports.keys()].filter(isTestFile), imports);
  const declaring = files.filter(({ code }) => DECLARES_TESTS.test(code));
  const problems = declaring
    .filter(({ path }) => !loaded.has(path))
    .map(({ path }) => `${path} declares tests that never run; give it the suffix of a tier`);
  return { checked: declaring.length, problems };
}

/** Unit tests and smoke tests do not load the helper that skips tests. */
export function checkDefaultTiers(files: readonly Source[]): Verdict {
  const imports = importsByPath(files);
  const paths = [...imports.keys()].filter((path) => DEFAULT_TIERS.includes(tierOf(path)));
  const problems = paths
    .filter((path) => loadedBy([path], imports).has(SKIP_HELPER))
    .map((path) => `${path} can skip tests; move those to the tier that has what they need`);
  return { checked: paths.length, problems };
}

function importsByPath(files: readonly Source[]): Map<string, string[]> {
  return new Map(files.map((source) => [source.path, importsOf(source)]));
}

function importsOf(source: Source): string[] {
  return [...source.code.matchAll(IMPORT)].map((match) => {
    const specifier = stringAt(source, match.index + match[0].length - 1);
    return posix.join(posix.dirname(source.path), specifier);
  });
}

function loadedBy(entries: readonly string[], imports: Map<string, string[]>): Set<string> {
  const loaded = new Set(entries);
  for (const path of loaded) {
    for (const imported of imports.get(path) ?? []) loaded.add(imported);
  }
  return loaded;
}
