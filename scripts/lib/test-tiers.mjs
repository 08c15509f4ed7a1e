/** The tiers of the tests (test/README.md). The suffix of a file's name declares what its tests need. */

export const TIERS = {
  unit: '.test.ts',
  smoke: '.smoke.ts',
  jobs: '.job.ts',
  services: '.service.ts',
  system: '.system.ts',
  release: '.release.ts',
};

/** These tiers need only Node and Python, and `npm test` runs them when it has no arguments. */
export const DEFAULT_TIERS = ['unit', 'smoke'];

/** The tier of the file at `path`, or undefined if it is not a test file. */
export function tierOf(path) {
  return Object.keys(TIERS).find((tier) => path.endsWith(TIERS[tier]));
}

export function isTestFile(path) {
  return tierOf(path) !== undefined;
}
