/**
 * Decides the columns of a Parquet file from all of its rows, so that no field is dropped and no value
 * is rounded. A column gets the first of these types that holds each of its values:
 *
 * 1. the type that it has in earlier files of the job, or that the sink declares in `types`;
 * 2. the decimal type of the source column of the same name;
 * 3. the inferred type.
 *
 * Where several files must agree, the caller leaves out the rows that `misfit` names, so (1) always holds.
 */
import { fault, truncate } from '../../core/index.ts';
import type { SinkSpec } from '../../job/index.ts';
import { type ColumnType, columnType } from './column-types.ts';
import type { Fields } from './record-fields.ts';
import { TypeInference } from './type-inference.ts';

/** As many as a CSV output may have. */
const COLUMNS_MAX = 16_384;
const VALUE_CHARS_SHOWN = 60;

export interface OutputColumn {
  readonly name: string;
  readonly type: string;
  /** An inferred type holds only values of the kind that it was inferred from. */
  readonly isInferred: boolean;
}

export type SchemaSettings = Pick<SinkSpec, 'columns' | 'header' | 'types' | 'sourceTypes'>;

interface FixedType {
  readonly type: ColumnType;
  readonly isInferred: boolean;
}

interface Column {
  readonly inference: TypeInference;
  readonly fixed: FixedType | null;
  /** The first value that `fixed` cannot hold. */
  misfit: string | null;
  /** Null once a value does not fit it. */
  ofSource: ColumnType | null;
  isSeen: boolean;
}

export class OutputSchema {
  readonly #columns = new Map<string, Column>();
  readonly #fixed = new Map<string, FixedType>();
  readonly #sourceTypes: ReadonlyMap<string, string>;
  #hasRows = false;

  /** @param earlier the columns of the job's previous file */
  constructor(sink: SchemaSettings, earlier: readonly OutputColumn[] = []) {
    for (const [name, type] of Object.entries(sink.types ?? {})) {
      this.#fixed.set(name, { type: columnType(type), isInferred: false });
    }
    for (const { name, type, isInferred } of earlier) {
      if (type !== 'null') this.#fixed.set(name, { type: columnType(type), isInferred });
    }
    this.#sourceTypes = new Map(Object.entries(sink.sourceTypes ?? {}));
    const known = sink.header?.columns ?? sink.columns;
    for (const name of [...earlier.map((column) => column.name), ...known]) this.#column(name);
  }

  /** Why a row does not fit the types that are already fixed; null if it does. */
  misfit(fields: Fields): string | null {
    for (const [name, json] of fields) {
      const fixed = this.#fixed.get(name) ?? null;
      if (json === 'null' || fixed === null || holds(fixed, json)) continue;
      const origin = fixed.isInferred ? ', as inferred from earlier results' : '';
      return `${misfitOf(name, fixed.type, json)}${origin}; declare a type that holds it with --types (\`types\` in a job file), or convert the value`;
    }
    return null;
  }

  /** @throws RESULT_COLUMNS_TOO_MANY */
  add(fields: Fields): void {
    this.#hasRows = true;
    for (const [name, json] of fields) {
      const column = this.#column(name);
      column.isSeen = true;
      if (json === 'null') continue;
      column.inference.add(json);
      if (column.fixed !== null && !holds(column.fixed, json)) column.misfit ??= json;
      if (column.ofSource?.convert(json) === undefined) column.ofSource = null;
    }
  }

  get columns(): OutputColumn[] {
    // Without rows, the declared columns are all that is known.
    if (!this.#hasRows) for (const name of this.#fixed.keys()) this.#column(name);
    return Array.from(this.#columns, ([name, { fixed, misfit, ofSource, inference }]) => {
      if (fixed !== null && misfit === null) {
        return { name, type: fixed.type.name, isInferred: fixed.isInferred };
      }
      return { name, type: (ofSource ?? inference.type).name, isInferred: ofSource === null };
    });
  }

  /** What the user should know about the columns, by name. */
  warnings(): Map<string, string> {
    const warnings = new Map<string, string>();
    for (const { name, type, isInferred } of this.columns) {
      const { fixed, misfit, inference } = this.#column(name);
      if (fixed !== null && misfit !== null) {
        warnings.set(name, `${misfitOf(name, fixed.type, misfit)}, so it was written as ${type}`);
      } else if (isInferred && fixed === null && inference.isMixed) {
        warnings.set(
          name,
          `the Parquet column '${name}' was written as JSON, because no other type holds all of its values`,
        );
      }
    }
    const named = [...this.#fixed.keys(), ...this.#columns.keys()];
    for (const name of this.#hasRows ? named : []) {
      if (this.#columns.get(name)?.isSeen === true) continue;
      warnings.set(
        name,
        `no result has the field '${name}'; check the names of the sink's columns and types`,
      );
    }
    return warnings;
  }

  #column(name: string): Column {
    const known = this.#columns.get(name);
    if (known !== undefined) return known;
    if (this.#columns.size >= COLUMNS_MAX)
      throw fault('RESULT_COLUMNS_TOO_MANY', { most: COLUMNS_MAX });
    const ofSource = this.#sourceTypes.get(name);
    const column = {
      inference: new TypeInference(),
      fixed: this.#fixed.get(name) ?? null,
      misfit: null,
      ofSource: ofSource === undefined ? null : columnType(ofSource),
      isSeen: false,
    };
    this.#columns.set(name, column);
    return column;
  }
}

function holds({ type, isInferred }: FixedType, json: string): boolean {
  return (!isInferred || type.isNatural(json)) && type.convert(json) !== undefined;
}

function misfitOf(name: string, type: ColumnType, json: string): string {
  return `the value ${truncate(json, VALUE_CHARS_SHOWN)} does not fit the Parquet column '${name}' of type ${type.name}`;
}
