/**
 * Decides the columns of a Parquet file from all of its rows, so that no field is dropped and no value is rounded. A
 * column gets the type that it has in earlier files, or that the sink declares in `types`. Otherwise it gets the
 * inferred type. A single file with a value that does not fit its declared type is not written.
 *
 * Where several files must agree, the caller leaves out the rows that `misfit` names, so a fixed type always holds.
 * The exception is an inferred type that can widen (`wider-types.ts`).
 */
import { fault, present, truncate } from '../../core/index.ts';
import {
  type DataType,
  formatType,
  type JobWarning,
  parseType,
  type SinkSpec,
} from '../../job/index.ts';
import { type Field, jsonOf, type Row } from '../types/row.ts';
import { integerOf, isEmptyCell } from '../types/values.ts';
import { type ColumnType, columnType, physical } from './column-types.ts';
import { type InferenceRules, TypeInference, typeWithoutValues } from './type-inference.ts';
import { fitsDouble, largeIntegerPaths, widerColumn } from './wider-types.ts';

/** As many as a CSV output may have. */
const COLUMNS_MAX = 16_384;
const VALUE_CHARS_SHOWN = 60;

/** Jobs store this, so its members must stay compatible. */
export interface OutputColumn {
  readonly name: string;
  readonly type: string;
  /** An inferred type holds only values of the kind that it was inferred from. */
  readonly isInferred: boolean;
  /** An inferred `int64` whose values in all files so far are exact as doubles. */
  readonly canWiden?: true;
  /** The paths of the members of a nested column that have had an integer which is not exact as a double. */
  readonly largeIntegers?: readonly string[] | undefined;
  /** The paths of its JSON that is stored as text (`parts/json-as-text.ts`). */
  readonly jsonAsText?: readonly string[] | undefined;
}

export type SchemaSettings = Pick<
  SinkSpec,
  'columns' | 'header' | 'types' | 'infersNested' | 'sourceTypes'
> &
  Pick<InferenceRules, 'widensToText'>;

/** A type that the sink declares, or that the column has in earlier files. */
interface FixedType {
  readonly column: ColumnType;
  readonly isInferred: boolean;
}

interface Column {
  readonly inference: TypeInference;
  fixed: FixedType | null;
  canWiden: boolean;
  readonly largeIntegers: Set<string>;
  isSeen: boolean;
}

export function storedType(text: string, isInferred = false): ColumnType {
  return columnType(present(parseType(text), `${text} is a type`), isInferred);
}

/** The physical value of a cell; undefined if the column cannot hold it. */
export function cellOf(column: ColumnType, field: Field | undefined): unknown {
  const value = physical(column, field);
  return value === undefined && field !== undefined && isEmptyCell(field) ? null : value;
}

export class OutputSchema {
  readonly #columns = new Map<string, Column>();
  readonly #fixed = new Map<string, FixedType>();
  readonly #sourceTypes: ReadonlyMap<string, string>;
  readonly #isOnlyFile: boolean;
  readonly #rules: InferenceRules;
  #hasRows = false;
  /** The declared columns that each of several files has, even if none of its rows has them. */
  readonly #declared: readonly string[];

  /** @param earlier the columns of the sink's previous files; null if it writes only one */
  constructor(sink: SchemaSettings, earlier: readonly OutputColumn[] | null = null) {
    this.#isOnlyFile = earlier === null;
    this.#sourceTypes = new Map(Object.entries(sink.sourceTypes ?? {}));
    // Plain JSON in later files may have any shape.
    const nestsPlain = earlier === null && sink.infersNested === true;
    this.#rules = {
      isFinal: this.#isOnlyFile,
      nestsPlain,
      widensToText: sink.widensToText === true,
    };
    for (const [name, type] of Object.entries(sink.types ?? {})) {
      this.#fixed.set(name, { column: storedType(type), isInferred: false });
    }
    for (const { name, type, isInferred } of earlier ?? []) {
      if (type === 'null') continue;
      this.#fixed.set(name, { column: storedType(type, isInferred), isInferred });
    }
    const known = sink.header?.columns ?? sink.columns;
    for (const name of [...(earlier ?? []).map((column) => column.name), ...known])
      this.#column(name);
    for (const { name, type, canWiden = false, largeIntegers = [] } of earlier ?? []) {
      this.#column(name).canWiden &&= canWiden || type === 'null';
      this.addLargeIntegers(name, largeIntegers);
    }
    const hasAll = earlier !== null && sink.columns.length === 0;
    this.#declared = hasAll ? Object.keys(sink.types ?? {}) : [];
  }

  /** Why a row does not fit the types that are already fixed; null if it does. */
  misfit(row: Row): string | null {
    for (const [name, field] of row) {
      const fixed = this.#fixed.get(name);
      if (fixed === undefined || cellOf(fixed.column, field) !== undefined) continue;
      if (this.#widened(name, field) !== null) continue;
      const problem = misfitOf(name, fixed.column.type, field);
      return fixed.isInferred
        ? `${problem}, as inferred from earlier results; convert the value, or write to a new folder and declare the type with --types (\`types\` in a job file)`
        : `${problem}; declare a type that holds it with --types (\`types\` in a job file), or convert the value`;
    }
    return null;
  }

  /** @throws RESULT_COLUMNS_TOO_MANY, RESULT_MISFIT */
  add(row: Row): void {
    this.#hasRows = true;
    for (const [name, field] of row) {
      const column = this.#column(name);
      column.isSeen = true;
      if (!this.#isOnlyFile) this.#widen(name, column, field);
      if (column.fixed === null) column.inference.add(field);
      else if (this.#isOnlyFile && cellOf(column.fixed.column, field) === undefined)
        throw fault('RESULT_MISFIT', { problem: misfitOf(name, column.fixed.column.type, field) });
    }
  }

  /** Notes members that cannot become doubles, for values that `add` does not get. */
  addLargeIntegers(name: string, paths: Iterable<string>): void {
    if (this.#isOnlyFile) return;
    for (const path of paths) this.#column(name).largeIntegers.add(path);
  }

  get columns(): OutputColumn[] {
    // Without rows, the declared columns and those of the source or query are all that is known.
    if (!this.#hasRows) for (const name of this.#fixed.keys()) this.#column(name);
    for (const name of this.#declared) this.#column(name);
    const usesSourceTypes =
      !this.#hasRows && [...this.#columns.keys()].every((name) => this.#sourceTypes.has(name));
    return Array.from(this.#columns, ([name, column]) => {
      const { fixed, inference, canWiden } = column;
      const given =
        usesSourceTypes && fixed === null && this.#isOnlyFile && this.#sourceTypes.get(name);
      if (given) {
        const type = formatType(typeWithoutValues(storedType(given).type));
        return { name, type, isInferred: false };
      }
      const isFixed = fixed !== null;
      const type = formatType(isFixed ? fixed.column.type : inference.type);
      // Inferred text would refuse the numbers of later files.
      const isInferred = isFixed ? fixed.isInferred : !inference.hasWideDecimals;
      const widens = canWiden && isInferred && type === 'int64' && !this.#isOnlyFile;
      const largeIntegers = [...column.largeIntegers].sort();
      return {
        name,
        type,
        isInferred,
        ...(widens && { canWiden }),
        ...(largeIntegers.length > 0 && { largeIntegers }),
      };
    });
  }

  /** What the user should know about the columns, by name. */
  warnings(): Map<string, JobWarning> {
    const warnings = new Map<string, JobWarning>();
    for (const { name, type } of this.columns) {
      const { fixed, inference } = this.#column(name);
      if (fixed !== null) continue;
      const note = (how: string): void => {
        const message = `the Parquet column '${name}' was written as ${how}`;
        warnings.set(name, { topic: `column ${name}`, message, isNote: true });
      };
      if (inference.hasWideDecimals)
        note(`${type}, because few readers take decimals of over 38 digits`);
      else if (inference.isMixed) note('JSON, because no other type holds all of its values');
      else if (inference.lostType !== null)
        note(`${type}, because not all of its values fit ${inference.lostType.kind}`);
    }
    const named = [...this.#fixed.keys(), ...this.#columns.keys()];
    for (const name of this.#hasRows ? named : []) {
      const column = this.#columns.get(name);
      if (column !== undefined && (column.isSeen || column.fixed !== null)) continue;
      const message = `no result so far has the field '${name}'`;
      warnings.set(name, { topic: `column ${name}`, message, isNote: true });
    }
    return warnings;
  }

  /** The type that an inferred column takes for `field`; null if it need not or cannot change. */
  #widened(name: string, field: Field): FixedType | null {
    const fixed = this.#fixed.get(name);
    if (!fixed?.isInferred || cellOf(fixed.column, field) !== undefined) return null;
    const { canWiden, largeIntegers } = this.#column(name);
    const mayBecomeDouble = (path: string): boolean =>
      path === '' ? canWiden : !largeIntegers.has(path);
    const type = widerColumn(fixed.column.type, field, { ...this.#rules, mayBecomeDouble });
    if (type === null || cellOf(columnType(type), field) === undefined) return null;
    return { column: columnType(type, true), isInferred: true };
  }

  #widen(name: string, column: Column, field: Field): void {
    if (field.kind === 'null') return;
    const wider = this.#widened(name, field);
    if (wider !== null) this.#fixed.set(name, wider);
    column.fixed = wider ?? column.fixed;
    if (field.kind === 'nested')
      this.addLargeIntegers(
        name,
        largeIntegerPaths(field, column.fixed?.column.type ?? field.type),
      );
    if (!column.canWiden) return;
    const integer = field.kind === 'number' ? integerOf(field.text) : undefined;
    if (integer === undefined) column.canWiden = column.fixed === null || isEmptyCell(field);
    else column.canWiden = fitsDouble(integer);
  }

  #column(name: string): Column {
    const known = this.#columns.get(name);
    if (known !== undefined) return known;
    if (this.#columns.size >= COLUMNS_MAX)
      throw fault('RESULT_COLUMNS_TOO_MANY', { most: COLUMNS_MAX });
    const column = {
      inference: new TypeInference(this.#rules),
      fixed: this.#fixed.get(name) ?? null,
      canWiden: true,
      largeIntegers: new Set<string>(),
      isSeen: false,
    };
    this.#columns.set(name, column);
    return column;
  }
}

function misfitOf(name: string, type: DataType, field: Field): string {
  return `the value ${truncate(jsonOf(field), VALUE_CHARS_SHOWN)} does not fit the Parquet column '${name}' of type ${formatType(type)}`;
}
