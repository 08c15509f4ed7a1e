/** Databases for the comparisons, in each kind of collation. */
import { Comparer } from './comparer.ts';
import type { Case } from './signature-cases.ts';
import { SignatureTrial } from './signature-trial.ts';

/** The options of CREATE DATABASE. */
export const LOCALES = {
  c: "LOCALE 'C'",
  libc: "LOCALE 'C.utf8'",
  english: "LOCALE 'en_US.UTF-8'",
  icu: "LOCALE_PROVIDER icu ICU_LOCALE 'en-US'",
};

/** Runs `use` in a new database, whose zone has daylight saving time. */
export async function inDatabase<Result>(
  port: number,
  locale: string,
  use: (comparer: Comparer) => Promise<Result>,
): Promise<Result> {
  const name = `views_${process.pid}_${process.hrtime.bigint()}`;
  const admin = await Comparer.open(port, 'postgres');
  await admin.query(`CREATE DATABASE ${name} TEMPLATE template0 ${locale}`);
  await admin.query(
    `ALTER DATABASE ${name} SET TimeZone = 'Europe/Berlin'; ALTER DATABASE ${name} SET jit = off; ALTER DATABASE ${name} SET synchronous_commit = off`,
  );
  const comparer = await Comparer.open(port, name);
  try {
    return await use(comparer);
  } finally {
    await comparer.close();
    await admin.query(`DROP DATABASE ${name} WITH (FORCE)`);
    await admin.close();
  }
}

export function trySignatures(
  port: number,
  locale: string,
  cases: readonly Case[],
  seed = 0,
  report = (_: string) => {},
): Promise<string[]> {
  return inDatabase(port, locale, async (comparer) => {
    const problems: string[] = [];
    const trial = new SignatureTrial(comparer, (problem) => {
      report(problem);
      problems.push(problem);
    });
    await trial.run(cases, seed);
    return problems;
  });
}
