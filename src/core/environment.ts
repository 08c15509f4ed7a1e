/** The environment variables of this process, for code that is given no others. */
export function processEnvironment(): Readonly<Record<string, string | undefined>> {
  return process.env;
}
