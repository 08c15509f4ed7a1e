/** The documentation has no broken links. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { parseBlocks } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { projectFiles, readSource } from '../helpers/tidy/source.ts';
import { pages } from './pages.ts';

/** The wheel has only the manual. These files hold examples, measurements and formats, but no rules for users. */
const FURTHER_READING = [
  '../../bench/README.md',
  '../../operators/examples/',
  '../../native-proto/job.schema.json',
];

/** The anchors that GitHub gives the headings of a file. */
function anchorsOf(path: string): string[] {
  const blocks = parseBlocks(readFileSync(path, 'utf8'));
  const titles = blocks.flatMap((block) => (block.kind === 'heading' ? [block.text] : []));
  return titles.map((title) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

function relativeLinks(text: string): string[] {
  const prose = text.replace(/^```[\s\S]*?^```|`[^`]*`/gm, '');
  return [...prose.matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, target]) => target);
}

/** The relative links in `text`, which belongs to the file at `path`, whose file or heading is missing. */
function brokenLinks(path: string, text: string): string[] {
  return relativeLinks(text).filter((target) => {
    const [file, anchor] = target.split('#');
    const linked = join(projectRoot, file === '' ? path : join(dirname(path), file));
    return !existsSync(linked) || (anchor !== undefined && !anchorsOf(linked).includes(anchor));
  });
}

test('every link in a Markdown file leads to a file and heading that exist', (t) => {
  const paths = projectFiles(projectRoot).filter((path) => path.endsWith('.md'));
  t.true(paths.includes('README.md') && paths.includes('src/manual/tutorial.md'));
  const broken = paths.flatMap((path) =>
    brokenLinks(path, readSource(projectRoot, path).text).map((target) => `${path}: ${target}`),
  );
  t.deepEqual(broken, []);
});

test('a link to a missing file or heading is found', (t) => {
  const text =
    '[a](files.md#sources) [b](files.md#taps) [c](taps.md) [d](#query-a-file) [e](#taps)';
  t.deepEqual(brokenLinks('src/manual/tutorial.md', text), ['files.md#taps', 'taps.md', '#taps']);
});

test('the manual sends its reader to no file for maintainers', (t) => {
  const outside = pages
    .flatMap(({ text }) => relativeLinks(text))
    .filter((target) => target.startsWith('../'));
  t.true(outside.length > 0);
  t.deepEqual(
    outside.filter((target) => !FURTHER_READING.some((allowed) => target.startsWith(allowed))),
    [],
  );
});
