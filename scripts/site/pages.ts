/** Chooses the pages of the site, and adapts their Markdown from GitHub's dialect to the generator's. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { groups, readPage, topics } from '../../src/manual/index.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The path in the project of each file that the site has, and its name there. */
const NAMES = new Map([
  ['README.md', 'index.md'],
  ['src/manual/README.md', 'contents.md'],
  ['operators/examples/README.md', 'examples.md'],
  ['bench/README.md', 'benchmarks.md'],
  ['src/manual/web-ui.png', 'web-ui.png'],
  ['native-proto/job.schema.json', 'job.schema.json'],
  ...topics.map((topic) => [`src/manual/${topic}.md`, `${topic}.md`] as const),
]);
/** Their words would crowd out the pages that explain them. */
const NOT_SEARCHED = ['contents.md', 'benchmarks.md'];

const FENCED_CODE = /(^```[\s\S]*?^```$)/m;
/** A link, whose label may have code; a code span; or a character that would begin an HTML tag. */
const INLINE = /\[((?:`[^`]*`|[^\]`])+)\]\(([^)\s]+)\)|`[^`]*`|</g;

/** The contents of the generator's input files, by name. */
export function siteFiles(): Map<string, string | Buffer> {
  const files = new Map<string, string | Buffer>();
  for (const [path, name] of NAMES) {
    files.set(name, name.endsWith('.md') ? sitePage(path, name) : readFileSync(join(ROOT, path)));
  }
  return files;
}

export function navigation(): Record<string, unknown>[] {
  const parts = Object.entries(groups).map(([title, group]) => ({
    [title]: Object.keys(group).map((topic) => `${topic}.md`),
  }));
  return [{ Home: ['index.md', 'contents.md', 'examples.md', 'benchmarks.md'] }, ...parts];
}

function sitePage(path: string, name: string): string {
  const topic = topics.find((each) => name === `${each}.md`);
  const markdown = topic === undefined ? readFileSync(join(ROOT, path), 'utf8') : readPage(topic);
  const frontMatter = NOT_SEARCHED.includes(name) ? '---\nsearch:\n  exclude: true\n---\n\n' : '';
  return frontMatter + adaptMarkdown(markdown, path);
}

/** @param path of the page in the project, to which its links are relative */
export function adaptMarkdown(markdown: string, path: string): string {
  const adaptInline = (text: string, label?: string, target?: string): string => {
    if (label !== undefined && target !== undefined) return adaptLink(label, target, path);
    // In a table, GitHub needs the bars of a code span escaped, but the generator would print the backslash.
    return text === '<' ? '&lt;' : text.replaceAll('\\|', '|');
  };
  // Prose and fenced code alternate.
  const parts = markdown.split(FENCED_CODE);
  return parts.map((part, i) => (i % 2 === 0 ? part.replace(INLINE, adaptInline) : part)).join('');
}

/** A link to a file that the site lacks becomes its path, as in `rainstorm help`. */
function adaptLink(label: string, target: string, from: string): string {
  if (/^(https?:|#)/.test(target)) return `[${label}](${target})`;
  const [file, anchor] = target.split('#');
  const path = posix.join(posix.dirname(from), file);
  const name = NAMES.get(path) ?? NAMES.get(posix.join(path, 'README.md'));
  if (name === undefined) return `${label} (\`${path}\` in the source tree)`;
  return `[${label}](${anchor === undefined ? name : `${name}#${anchor}`})`;
}
