/** A soak runs the same tests as CI, with more seeds, larger input or a longer duration. */

/** Returns `many` under `npm run soak -- tests`, and `few` otherwise. */
export function scaled<T>(few: T, many: T): T {
  return process.env.RAINSTORM_TEST_SOAK === '1' ? many : few;
}
