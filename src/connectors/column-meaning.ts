/** What a source tells a query about its columns, besides their types. */

/**
 * What the values of a column mean in their database, beyond their type (`sql/meaning.py` in the
 * Python package).
 */
export interface ColumnMeaning {
  readonly kind:
    | 'decimal'
    | 'money'
    | 'enum'
    | 'citext'
    | 'char'
    | 'text'
    | 'json'
    | 'interval'
    | 'plain'
    | 'other';
  /** The database's name for the type. */
  readonly type: string;
  /** The number of lists around the values. */
  readonly depth?: number;
  /** The labels of an enum, in their order. */
  readonly labels?: readonly string[];
  /** The length of a `char`, or the decimal places of `money`. */
  readonly size?: number;
  /** Its collation, unless that sorts by code point. */
  readonly collation?: string;
  /** For a type without a collation, the one that it gets when it is cast to text. */
  readonly textCollation?: string;
  /** Values with different text may be equal. */
  readonly isInexact?: boolean;
}

export type ColumnMeanings = Readonly<Record<string, ColumnMeaning>>;
