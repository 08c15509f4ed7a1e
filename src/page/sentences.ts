/** Turns clauses into the sentences that the web UI displays. */

export function capitalized(clause: string): string {
  return clause.charAt(0).toUpperCase() + clause.slice(1);
}

export function sentences(clauses: readonly string[]): string {
  return clauses.map((clause) => `${clause.replace(/\.$/, '')}.`).join(' ');
}
