/** One of PostgreSQL's types. A domain is its base type. */
export interface PgType {
  /** `typname`, with a schema unless it is built in. */
  readonly name: string;
  readonly element?: PgType;
  /** The labels of an enum, in their order, by their OIDs. */
  readonly labels?: ReadonlyMap<number, string>;
  /** The type modifier of a domain, such as the length of its `varchar`. */
  readonly modifier?: number;
}
