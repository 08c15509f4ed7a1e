/** CI neither runs nor type-checks the soaks, so a change to a test helper could break them unnoticed. */
import { globSync } from 'node:fs';
import test from 'ava';
import { build } from 'esbuild';
import { root } from '../../scripts/lib/setup.mjs';
import { SOAKS } from '../../scripts/soaks/catalog.mjs';
import { ARGUMENTS } from './soak-arguments.ts';

test('every module and name that a soak imports exists', async (t) => {
  const steps = Object.entries(SOAKS).flatMap(([name, soak]) => soak.steps(ARGUMENTS[name] ?? []));
  const scripts = steps
    .flatMap(({ command }) => command)
    .filter((word) => /\.(mjs|ts)$/.test(word));
  const loadedByOthers = globSync('test/**/soak.ts', { cwd: root });
  const imports = [...scripts, ...loadedByOthers].map((script) => `import './${script}';`);
  const linking = build({
    stdin: { contents: imports.join('\n'), resolveDir: root },
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    logLevel: 'silent',
  });
  await t.notThrowsAsync(linking);
});
