/** `build.ts SITE WORKER_SHIM` has Zensical, which must be on PYTHONPATH, build the site in the folder SITE. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { parse, stringify, type TomlTable } from 'smol-toml';
import { navigation, siteFiles } from './pages.ts';

function writeProject(project: string, workerShim: string): void {
  const docs = join(project, 'docs');
  mkdirSync(docs);
  for (const [name, content] of siteFiles()) writeFileSync(join(docs, name), content);
  cpSync(join(import.meta.dirname, 'site.css'), join(docs, 'site.css'));
  cpSync(workerShim, join(docs, 'iframe-worker.js'));
  const settings = parse(readFileSync(join(import.meta.dirname, 'zensical.toml'), 'utf8'));
  const withNavigation = { project: { ...(settings.project as TomlTable), nav: navigation() } };
  writeFileSync(join(project, 'zensical.toml'), stringify(withNavigation));
}

const [site, workerShim] = process.argv.slice(2);
mkdirSync(dirname(site), { recursive: true });
const project = mkdtempSync(`${site}.partial-`);
try {
  writeProject(project, workerShim);
  const build = ['-m', 'zensical', 'build', '--strict'];
  execFileSync('python3', build, { cwd: project, stdio: 'inherit' });
  rmSync(site, { recursive: true, force: true });
  renameSync(join(project, 'site'), site);
} finally {
  rmSync(project, { recursive: true, force: true });
}
console.log(`Open ${join(site, 'index.html')} in a browser, or publish its folder.`);
