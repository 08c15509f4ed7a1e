/**
 * Finds the relations in the FROM clauses of what `pg_get_viewdef` prints under an empty search
 * path. In that text, keywords are in upper case, names are in lower case or quoted, relations
 * have their schema, and there are no comments or dollar quotes.
 */
import type { RelationName } from '../session.ts';

export interface RelationReference extends RelationName {
  /** Its place in the text, including any ONLY. */
  readonly start: number;
  readonly end: number;
  readonly hasAlias: boolean;
}

const TOKEN = /'[^']*'|(?:"[^"]*")+|\w+|\S/g;
const NAME = /^["a-z_]/;
/** The keywords that can follow a FROM clause and begin a list of their own. */
const LATER_CLAUSES = new Set(['GROUP', 'WINDOW', 'ORDER', 'FOR', 'UNION', 'INTERSECT', 'EXCEPT']);

type Clause = 'select' | 'from' | 'other';

function unquoted(name: string): string {
  return name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name;
}

function clauseAfter(clause: Clause, word: string, previous: string): Clause {
  if (word === 'SELECT') return 'select';
  if (clause === 'select') return word === 'FROM' && previous !== 'DISTINCT' ? 'from' : clause;
  // `COLLATION FOR (...)` is a function.
  return LATER_CLAUSES.has(word) && previous !== 'COLLATION' ? 'other' : clause;
}

export function relationReferences(sql: string): RelationReference[] {
  const tokens = [...sql.matchAll(TOKEN)];
  const words = tokens.map(([word]) => word);
  const references = [];
  const outerClauses: Clause[] = [];
  let clause: Clause = 'other';
  let beginsItem = false;
  for (const [place, word] of words.entries()) {
    const previous = words[place - 1] ?? '';
    const [dot, name, next = ''] = words.slice(place + 1, place + 4);
    if (beginsItem && dot === '.' && next !== '(') {
      references.push({
        schema: unquoted(word),
        table: unquoted(name),
        start: tokens[previous === 'ONLY' ? place - 1 : place].index,
        end: tokens[place + 2].index + name.length,
        hasAlias: NAME.test(next),
      });
    }
    if (word === '(') {
      outerClauses.push(clause);
      clause = 'other';
    } else if (word !== 'ONLY') {
      clause = word === ')' ? (outerClauses.pop() ?? 'other') : clauseAfter(clause, word, previous);
      beginsItem = word === 'JOIN' || (clause === 'from' && (word === 'FROM' || word === ','));
    }
  }
  return references;
}
