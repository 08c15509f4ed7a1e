/**
 * Ava attributes every test of a process to the file that it started, which is wrong where files
 * share a process (test-groups.mjs). Such a test carries its own file in its title, and the tally and
 * the printed output take it from there.
 */

const TAGGED = /^\[(test\/[^\]]+\.test\.ts)\] (.*)$/s;
/** Ava's prefix (`folder › file › `, perhaps coloured), then the tag. */
const PRINTED = /(?:[\w.-]+ (\S*[›>]\S*) )*\[test\/([^\]\s]+)\.test\.ts\] /g;

/** The title under which a test of `file`, a path below the project's root, is given to ava. */
export function tagTitle(file, title) {
  return `[${file}] ${title}`;
}

/** The reverse of `tagTitle`: `{ file, title }`, where `file` is undefined without a tag. */
export function untagTitle(tagged) {
  const [, file, title = tagged] = TAGGED.exec(tagged) ?? [];
  return { file, title };
}

/** Ava's output with each test's own file in place of the file that loaded it. */
export function withOwnFiles(lines) {
  return lines.replace(PRINTED, (_, separator = '›', file) =>
    [...file.split('/'), ''].join(` ${separator} `),
  );
}
