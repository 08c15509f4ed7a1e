/**
 * How tuples are written for an operator, and its answers.
 *
 *   pairs    inputs and answers of the line protocol (`answer-grammar.ts`)
 *   records  each input is its value and a LF; each line of the answers is a tuple, whose key is the line
 *            itself. A record of a table may hold line breaks inside quotes.
 *   values   the lines that a Unix filter reads and writes, so no value may hold a line break. The answers
 *            come with their `LineOrigins`.
 */
export type TextForm = 'pairs' | 'records' | 'values';

/** Which inputs the lines of some answers belong to. */
export interface LineOrigins {
  /** For each line, the index of its input among the answered ones. They never fall. */
  readonly inputs: Uint32Array;
  /** Whether a line has the key of its input. Otherwise it is its own key. */
  readonly keepsKeys: boolean;
}
