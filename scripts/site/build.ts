/** `build.ts SITE WORKER_SHIM` has Zensical, which must be on PYTHONPATH, build the site in the folder SITE. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { parse, stringify, type TomlTable } from 'smol-toml';
import { searchedPages } from '../../src/manual/index.ts';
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

/** The generator's search needs every word of a question as it was typed, and has no option to change that. */
function replaceSearchWorker(site: string): void {
  const workers = join(site, 'assets/javascripts/workers');
  const name = readdirSync(workers).find((each) => /^search\..*\.js$/.test(each));
  if (name === undefined) throw new Error(`the generator wrote no search worker in ${workers}`);
  const entryPoints = [join(import.meta.dirname, 'search-worker.ts')];
  const define = { SEARCHED_PAGES: JSON.stringify(searchedPages()) };
  buildSync({ entryPoints, define, bundle: true, outfile: join(workers, name) });
}

const [site, workerShim] = process.argv.slice(2);
mkdirSync(dirname(site), { recursive: true });
const project = mkdtempSync(`${site}.partial-`);
try {
  writeProject(project, workerShim);
  const build = ['-m', 'zensical', 'build', '--strict'];
  execFileSync('python3', build, { cwd: project, stdio: 'inherit' });
  replaceSearchWorker(join(project, 'site'));
  rmSync(site, { recursive: true, force: true });
  renameSync(join(project, 'site'), site);
} finally {
  rmSync(project, { recursive: true, force: true });
}
console.log(`Open ${join(site, 'index.html')} in a browser, or publish its folder.`);
