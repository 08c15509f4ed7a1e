/** How a view is refused: with the name and place of everything in it that a query cannot match. */

export interface Problem {
  /** Such as `the function random()`. */
  readonly what: string;
  /** Such as `column total of view public.sales`. */
  readonly place: string;
}

export class ViewRefusal extends Error {
  readonly problems: readonly Problem[];

  constructor(view: string, problems: readonly Problem[]) {
    const lines = problems.map(({ what, place }) => `\n  in ${place}: ${what}`);
    super(`cannot follow the view ${view} with exactly PostgreSQL's results:${lines.join('')}`);
    this.problems = problems;
  }
}

/** One problem, whose place the translator adds. The message is its `what`. */
export class Unsupported extends Error {}

export function refuse(what: string): never {
  throw new Unsupported(what);
}

/** The view reads a reader view whose definition has been dropped, as in the middle of a migration. */
export class MissingDefinition extends Error {}
