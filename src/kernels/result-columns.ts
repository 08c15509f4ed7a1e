/** Looks for named fields in the answers that `parseAnswers` has found; `job/sink-columns.ts` has the rules. */
import { columns } from './answers.ts';
import { FieldPath } from './fields.ts';
import { member } from './json-member.ts';

const LETTER_N = 110;

/** Those of `names` that no answer has. None unless an answer is JSON, because encoded results show no fields. */
export function absentColumns(bytes: Buffer, names: readonly string[]): string[] {
  const { count, valueAt, valueEnd } = columns;
  return names.filter((name) => {
    const path = new FieldPath(name);
    let hasJson = false;
    for (let i = 0; i < count; i++) {
      if (!path.find(bytes, valueAt[i], valueEnd[i])) continue;
      if (member.at >= 0) return false;
      hasJson = true;
    }
    return hasJson;
  });
}

/** Finds the values of certain fields that have no reported type. */
export class UntypedValues {
  readonly #paths: readonly (readonly [string, FieldPath])[];
  #types: Buffer | null = null;
  #typed: object = {};

  constructor(names: readonly string[]) {
    this.#paths = names.map((name) => [name, new FieldPath(name)]);
  }

  /** The first such field of the result `bytes[at, end)`. @param types those that are in force, as JSON; may be empty */
  find(bytes: Buffer, at: number, end: number, types: Buffer): string | undefined {
    if (types !== this.#types) {
      const start = types.indexOf('{');
      this.#typed = start < 0 ? {} : JSON.parse(types.toString('utf8', start));
      this.#types = types;
    }
    for (const [name, path] of this.#paths) {
      if (Object.hasOwn(this.#typed, name) || !path.find(bytes, at, end)) continue;
      const isEmpty = member.at < 0 || bytes[member.at] === LETTER_N;
      if (!isEmpty) return name;
    }
    return undefined;
  }
}
