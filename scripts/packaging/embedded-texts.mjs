/**
 * The texts that travel inside the executable, by the names under which the program asks for them
 * (`embedded` of src/core): files go by their path in the tree, `version` and `commit` are the program's own. The
 * packager adds the bundled pool worker.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { root } from '../lib/setup.mjs';
import { PAGE, pageHtml } from './page.mjs';

/** The kernel pool asks for its worker by this name. */
export const WORKER = 'worker:worker.js';

/** `src/manual/topics.ts` asks for the pages of the manual by this name. */
export const MANUAL = 'manual.json';

const plainFiles = [
  'native-proto/job.schema.json',
  'src/provision/remote-script.sh',
  'src/provision/remote-service.sh',
  'src/page/monitoring/alerts.yaml',
  'src/page/monitoring/grafana.json',
  'operators/pyproject.toml',
  'operators/wheel/backend.py',
  'operators/rainstorm/py.typed',
];

export function embeddedTexts() {
  const { version } = JSON.parse(read('package.json'));
  const texts = { version, commit: commit() };
  for (const path of [...plainFiles, ...pythonFiles()]) texts[path] = read(path);
  texts['operators-digest'] = digestOf(pythonFiles().map((path) => [path, texts[path]]));
  texts[PAGE] = pageHtml();
  texts[MANUAL] = JSON.stringify(manualPages());
  return texts;
}

/** Names the copy of the Python files in a user's cache (`src/operator/command/cached-package.ts`). */
function digestOf(files) {
  return createHash('sha256').update(JSON.stringify(files)).digest('hex').slice(0, 32);
}

/** The Markdown of each topic. Images are left out. */
function manualPages() {
  const names = readdirSync(join(root, 'src', 'manual')).filter((name) => name.endsWith('.md'));
  const pages = names.sort().map((name) => [basename(name, '.md'), read(`src/manual/${name}`)]);
  return Object.fromEntries(pages);
}

/** Empty when the tree has no history. */
function commit() {
  const asked = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' });
  return asked.status === 0 ? asked.stdout.trim() : '';
}

/** The bundled operators, the package that users import, and the bundled connectors with their requirements. */
function pythonFiles() {
  return ['operators', 'operators/rainstorm', 'operators/connectors'].flatMap((folder) => {
    const all = readdirSync(join(root, folder), { recursive: folder !== 'operators' });
    const names = all.filter((name) => name.endsWith('.py') || name.endsWith('/requirements.txt'));
    return names.sort().map((name) => `${folder}/${name}`);
  });
}

function read(path) {
  return readFileSync(join(root, path), 'utf8');
}
