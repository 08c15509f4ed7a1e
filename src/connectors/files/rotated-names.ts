/**
 * Recognizes the generations of a rotated log by their names.
 *
 *   app.log.2.gz, app.log.1, app.log                       higher numbers are older
 *   app.log-20260101.gz, app.log-20260102, app.log         later dates are newer
 *   app-20260101.log, app.log                              the tag may precede the extension
 *   app-2026-01-01.log, app-2026-01-02.log                 successive targets of a symlink
 */

/** The most digits in a generation counter; longer numbers are dates. */
const COUNTER_DIGITS_MAX = 4;
const TAG = /^[._-]\d+(?:[._:T-]\d+)*$/;
const COMPRESSED_SUFFIX = /\.(?:gz|gzip|zst)$/i;

/** Whether a file of this name is compressed. */
export function isCompressedName(name: string): boolean {
  return COMPRESSED_SUFFIX.test(name);
}

export function withoutCompressionSuffix(name: string): string {
  return name.replace(COMPRESSED_SUFFIX, '');
}

/**
 * The tag that `name` adds to `log`, such as `.1` or `-20260101`; null if it is not a generation.
 */
export function tagOf(name: string, log: string): string | null {
  const plain = withoutCompressionSuffix(name);
  if (plain === log) return null;
  const dot = log.lastIndexOf('.');
  const [stem, extension] = dot > 0 ? [log.slice(0, dot), log.slice(dot)] : [log, ''];
  const behind = plain.startsWith(log) ? plain.slice(log.length) : '';
  const inside =
    plain.startsWith(stem) && plain.endsWith(extension)
      ? plain.slice(stem.length, plain.length - extension.length)
      : '';
  if (TAG.test(behind)) return behind;
  return TAG.test(inside) ? inside : null;
}

/** The logs that `name` may be a generation of, grouped by the position of its tag. */
export function logNamesOf(name: string): { readonly behind: string[]; readonly inside: string[] } {
  const plain = withoutCompressionSuffix(name);
  const dot = plain.lastIndexOf('.');
  const [stem, extension] = dot > 0 ? [plain.slice(0, dot), plain.slice(dot)] : [plain, ''];
  const inside = dot > 0 ? untagged(stem).map((log) => `${log}${extension}`) : [];
  return { behind: untagged(plain), inside };
}

/** `text` without its trailing tag, for each possible tag. */
function untagged(text: string): string[] {
  const found: string[] = [];
  for (let at = text.length - 1; at > 0; at--) {
    if (TAG.test(text.slice(at))) found.push(text.slice(0, at));
  }
  return found;
}

/** Whether `name` differs from `other`, and only in its digits. */
export function isDatedAlike(name: string, other: string): boolean {
  const shape = (text: string): string => withoutCompressionSuffix(text).replaceAll(/\d+/g, '0');
  return name !== other && /\d/.test(name) && shape(name) === shape(other);
}

/** Compares two tags or dated names: negative if `a` is older, 0 if the order is unknown. */
export function compareAge(a: string, b: string): number {
  const [one, other] = [a, b].map((text) => withoutCompressionSuffix(text).match(/\d+/g) ?? []);
  const isCounter = (digits: readonly string[]): boolean =>
    digits.length === 1 && digits[0].length <= COUNTER_DIGITS_MAX;
  if (isCounter(one) !== isCounter(other)) return 0;
  if (isCounter(one)) return Number(other[0]) - Number(one[0]);
  for (let i = 0; i < Math.min(one.length, other.length); i++) {
    if (one[i] !== other[i]) return Number(one[i]) - Number(other[i]);
  }
  return one.length - other.length;
}
