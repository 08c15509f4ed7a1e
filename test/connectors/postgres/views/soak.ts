/** The main program of `npm run soak -- views`. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PostgresServer } from '../server.ts';
import { inDatabase, LOCALES, trySignatures } from './databases.ts';
import { type Outcome, tryScript } from './script-trial.ts';
import { CASES } from './signature-cases.ts';

function counted(names: readonly string[]): string[] {
  const groups = [...Map.groupBy(names, (name) => name)].sort(
    ([, left], [, right]) => right.length - left.length,
  );
  return groups.map(([name, members]) => `${members.length} ${name}`);
}

function summary(outcomes: readonly Outcome[]): string {
  const traits = outcomes.flatMap(({ kind, isWhole, hasRows }) => [
    kind,
    ...(isWhole ? ['(recomputed whole)'] : []),
    ...(hasRows === false ? ['(without rows)'] : []),
  ]);
  return counted(traits).join(', ');
}

function show({ kind, statement, details }: Outcome): void {
  if (kind !== 'failed' && kind !== 'different' && kind !== 'undetermined') return;
  console.log(
    `${kind}: ${statement.replace(/\s+/g, ' ').slice(0, 400)}\n    ${details.join(' ').slice(0, 400)}`,
  );
}

async function tryFolder(
  port: number,
  locale: string,
  folder: string,
  pattern: RegExp,
): Promise<boolean> {
  const outcomes: Outcome[] = [];
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.sql'))) {
    const script = readFileSync(join(folder, file), 'utf8');
    const found = await inDatabase(port, locale, (comparer) =>
      tryScript(comparer, script, show, (statement) => pattern.test(statement)),
    );
    console.log(`${file}: ${summary(found)}`);
    outcomes.push(...found);
  }
  const causes = outcomes
    .filter(({ kind }) => kind === 'refused')
    .flatMap(({ details }) => [...new Set(details)]);
  console.log(`Refusals:\n  ${counted(causes).join('\n  ')}\nIn all: ${summary(outcomes)}`);
  return outcomes.every(({ kind }) => kind !== 'different');
}

process.env.RAINSTORM_TEST_SOAK = '1';

const [folder, pattern = '', seed = '0'] = process.argv.slice(2);
const locale = LOCALES[(process.env.VIEW_LOCALE ?? 'c') as keyof typeof LOCALES];
const server = new PostgresServer();
await server.start();
try {
  if (folder === '--signatures') {
    const cases = CASES.filter(({ signature }) => new RegExp(pattern).test(signature));
    if (cases.length === 0) throw new Error(`no signature matches ${pattern}`);
    const problems = await trySignatures(server.port, locale, cases, Number(seed), console.log);
    console.log(`${cases.length} cases, ${problems.length} problems`);
    process.exitCode = Number(problems.length > 0);
  } else {
    process.exitCode = Number(!(await tryFolder(server.port, locale, folder, new RegExp(pattern))));
  }
} finally {
  await server.remove();
}
