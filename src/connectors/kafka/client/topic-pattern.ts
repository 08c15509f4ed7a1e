/** A pattern in the place of a topic. No topic's name can contain `*`, `?` or a brace. */

const PATTERN = /^(?:[\w.*?-]|\{[\w.*?-]*(?:,[\w.*?-]*)*\})+$/;
const AS_REGEXP: Readonly<Record<string, string>> = {
  '.': '\\.',
  '*': '.*',
  '?': '.',
  '{': '(?:',
  ',': '|',
  '}': ')',
};

export function isPattern(topic: string): boolean {
  return /[*?{]/.test(topic) && PATTERN.test(topic);
}

/** As with hidden files, a wildcard does not match a leading underscore, which marks internal topics such as `_schemas`. */
export function matcherOf(pattern: string): RegExp {
  const source = pattern.replace(/\*+/g, '*').replace(/[.*?{,}]/g, (mark) => AS_REGEXP[mark]);
  return new RegExp(`^${/^_|^\{(?:[^}]*,)?_/.test(pattern) ? '' : '(?!_)'}${source}$`);
}

/** Whether some name matches both. `other` may be a pattern or a name. */
export function overlaps(pattern: string, other: string): boolean {
  if (!isPattern(other)) return matcherOf(pattern).test(other);
  const others = alternativesOf(other);
  return alternativesOf(pattern).some((left) => others.some((right) => canMeet(left, right)));
}

/** The patterns without braces that `pattern` stands for. */
function alternativesOf(pattern: string): string[] {
  const [, before, choices, after] = /^([^{]*)\{([^}]*)\}(.*)$/.exec(pattern) ?? [];
  if (choices === undefined) return [pattern];
  const endings = alternativesOf(after);
  return choices.split(',').flatMap((choice) => endings.map((ending) => before + choice + ending));
}

/** Searches the pairs of positions that a common prefix can reach in two patterns without braces. */
function canMeet(left: string, right: string): boolean {
  const visited = new Set<string>();
  const search = (i: number, j: number): boolean => {
    if (i > left.length || j > right.length || visited.has(`${i} ${j}`)) return false;
    visited.add(`${i} ${j}`);
    if (i === left.length && j === right.length) return true;
    if (left[i] === '*' || right[j] === '*') return search(i + 1, j) || search(i, j + 1);
    const isSame = left[i] === right[j] || left[i] === '?' || right[j] === '?';
    return isSame && search(i + 1, j + 1);
  };
  return search(0, 0);
}
