/**
 * Divides `problem; remedy` at its semicolons, except those in quotes or brackets.
 *
 * A message from Python, from a connector or from the control log arrives as one string with the
 * user's names in it. There, a semicolon also needs a word of `REMEDY_OPENERS` after it. Otherwise
 * the message stays on one line, which loses nothing.
 */

const SEPARATOR = '; ';
/** Quoted text, a bracket or a separator. An apostrophe within a word is not a quote. */
const TOKEN = /`[^`]*`|"(?:\\.|[^"\\])*"|(?<!\w)'.*?'(?![\w'])|[()[\]{}]|; /g;

/** The first words of the remedies that RainStorm gives. */
const REMEDY_OPENERS: ReadonlySet<string> = new Set(
  `add aggregate align alter ask call cast catch change check choose close combine compute connect
  convert copy correct create declare define delete detach did disable drop empty enable export
  fetch filter find first fix flush follow for free get give grant if increase indent install join
  keep leave let list listen make move name narrow open otherwise pass pipe print provide put quote
  raise read register reinstall remove rename repair repeat replace restart restore resume return
  round run save see select send set shorten skip spell split start stop store submit suspend
  switch take then to try undo unset upgrade upload use wait wrap write yield`.split(/\s+/),
);

/** The clauses of a template of the fault table. */
export function templateClauses(template: string): string[] {
  return cutAt(template, separatorsIn(template));
}

/** The problem and the remedies in one line of a message. No string of `verbatim` is divided. */
export function messageClauses(line: string, verbatim: readonly string[]): string[] {
  let masked = line;
  for (const text of verbatim.filter((each) => each.includes(SEPARATOR))) {
    masked = masked.replaceAll(text, '_'.repeat(text.length));
  }
  const offsets = separatorsIn(masked).filter((offset) => {
    const [word] = line.slice(offset + SEPARATOR.length).split(/[ ,]/, 1);
    return REMEDY_OPENERS.has(word);
  });
  return cutAt(line, offsets);
}

function separatorsIn(text: string): number[] {
  const offsets: number[] = [];
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if ('([{'.includes(token)) depth += 1;
    else if (')]}'.includes(token)) depth = Math.max(0, depth - 1);
    else if (token === SEPARATOR && depth === 0) offsets.push(index);
  }
  return offsets;
}

function cutAt(text: string, separators: readonly number[]): string[] {
  const starts = [0, ...separators.map((offset) => offset + SEPARATOR.length)];
  return starts.map((start, index) => text.slice(start, separators.at(index)));
}
