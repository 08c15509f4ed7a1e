/** The table of functions and operators in `src/manual/postgres-views.md`. `node accepted-table.ts` prints it. */
import {
  AGGREGATES,
  SCALARS_BY_TOPIC,
  SET_RETURNING,
  WINDOW_FUNCTIONS,
} from '../../../../src/views/translation/signatures/accepted.ts';

/** The page describes casts in words, and nobody calls the others by these names. */
const UNLISTED =
  /::|^(?:int\d|float\d|numeric|bool|text|varchar|bpchar|date|time|timestamp|timestamptz|like_escape|similar_to_escape)\(/;

export function acceptedTable(): string {
  const topics = [
    ...Object.entries(SCALARS_BY_TOPIC).map(
      ([topic, rules]) => [topic, Object.keys(rules)] as const,
    ),
    ['Sets of rows', [...SET_RETURNING.keys()]] as const,
    ['Aggregates', [...AGGREGATES.keys()]] as const,
    ['Window functions', [...WINDOW_FUNCTIONS.keys()]] as const,
  ];
  const rows = topics.map(([topic, signatures]) => {
    const names = new Set(
      signatures
        .filter((signature) => !UNLISTED.test(signature))
        .map((signature) => signature.split('(')[0]),
    );
    const shown = [...names].sort().map((name) => `\`${name.replaceAll('|', '\\|')}\``);
    return `| ${topic} | ${shown.join(', ')} |`;
  });
  return ['| Subject | Operators and functions |', '|---|---|', ...rows].join('\n');
}

if (import.meta.main) console.log(acceptedTable());
