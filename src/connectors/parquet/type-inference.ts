/** Finds the first type that holds every value of a column exactly. `json` holds them all. */
import { DECIMAL_DIGITS_MAX } from '../../job/index.ts';
import { type ColumnType, columnType, exactNumber } from './column-types.ts';

const INFERRED =
  'null boolean int64 double date timestamp timestamptz timestamp_ns timestamptz_ns string';

export class TypeInference {
  #candidates = INFERRED.split(' ').map(columnType);
  /** The most digits before and after the point; null once a value is not a number. */
  #digits: { whole: number; scale: number } | null = { whole: 0, scale: 0 };
  #hasScalars = false;
  #hasFloats = false;

  /** @param json not null */
  add(json: string): void {
    const fits = (type: ColumnType): boolean =>
      type.isNatural(json) && type.convert(json) !== undefined;
    if (!this.#candidates.every(fits)) this.#candidates = this.#candidates.filter(fits);
    this.#hasScalars ||= json[0] !== '{' && json[0] !== '[';
    if (this.#digits === null) return;
    const number = json[0] === '"' ? null : exactNumber(json);
    if (number === null) {
      this.#digits = null;
      return;
    }
    this.#hasFloats ||= /[.eE]/.test(json);
    this.#digits.whole = Math.max(this.#digits.whole, number.digits.length - number.scale);
    this.#digits.scale = Math.max(this.#digits.scale, number.scale);
  }

  get type(): ColumnType {
    // 3.0 fits an integer column, but suggests a float; 2 ** 70 fits a double, but is an integer.
    const unwanted = this.#hasFloats ? 'int64' : this.#digits === null ? '' : 'double';
    const first = this.#candidates.find(({ name }) => name !== unwanted);
    if (first !== undefined) return first;
    const { whole, scale } = this.#digits ?? { whole: Number.POSITIVE_INFINITY, scale: 0 };
    const isDecimal = whole + scale <= DECIMAL_DIGITS_MAX;
    return columnType(isDecimal ? `decimal(${DECIMAL_DIGITS_MAX},${scale})` : 'json');
  }

  /** True if the column is JSON for another reason than that it has only lists and objects. */
  get isMixed(): boolean {
    return this.#hasScalars && this.type.name === 'json';
  }
}
