/** A job that branches and merges, with its results worked out without the engine. */

/** `web.txt` has lines of CSV without a header, and `app.txt` lines of JSON. */
export function graphInputs(lines: number): { readonly web: string[]; readonly app: string[] } {
  const numbers = Array.from({ length: lines }, (_, i) => i);
  const level = (i: number): string => (i % 3 === 0 ? 'ERROR' : 'info');
  return {
    web: numbers.map((i) => `w${i},user${(i * i) % 11},${level(i)},${i % 5 ? 'fast' : 'slow'}`),
    app: numbers.map((i) => JSON.stringify({ id: `a${i}`, level: level(i + 1) })),
  };
}

/**
 *   web -> parse -> errors ---> count -> counts.txt
 *               `-> slow   -´
 *   errors -> errors.txt;  slow, and app -> alerts: merged.txt
 */
export function graphJob(source: object = {}, sink: object = {}) {
  const count = { type: 'aggregate', run: 'count_by_column', args: ['1'], tasks: 2 };
  return {
    sources: [
      { name: 'web', file: 'web.txt', ...source },
      { name: 'app', file: 'app.txt', ...source },
    ],
    stages: [
      { name: 'parse', from: 'web', type: 'transform', run: 'identity', tasks: 2, tasksMax: 3 },
      { name: 'errors', type: 'filter', run: 'filter', args: ['ERROR'] },
      { name: 'slow', from: 'parse', type: 'filter', run: 'filter', args: ['slow'] },
      { name: 'count', from: ['errors', 'slow'], ...count },
      { name: 'alerts', from: 'app', type: 'filter', run: 'filter', args: ['ERROR'] },
    ],
    sinks: [
      { name: 'errors', from: 'errors', file: 'errors.txt', format: 'value', ...sink },
      { name: 'counts', from: 'count', file: 'counts.txt', keep: 'last', ...sink },
      { name: 'merged', from: ['slow', 'alerts'], file: 'merged.txt', format: 'value', ...sink },
    ],
  };
}

export type GraphResults = Readonly<Record<string, readonly string[]>>;

/** The sorted lines of each output file. */
export function graphOracle(lines: number): GraphResults {
  const { web, app } = graphInputs(lines);
  const errors = web.filter((line) => line.includes('ERROR'));
  const slow = web.filter((line) => line.includes('slow'));
  const byUser = Map.groupBy([...errors, ...slow], (line) => line.split(',')[1]);
  return {
    'errors.txt': errors.sort(),
    'counts.txt': [...byUser].map(([user, all]) => `${user}: ${all.length}`).sort(),
    'merged.txt': [...slow, ...app.filter((line) => line.includes('ERROR'))].sort(),
  };
}

/** The sorted lines of each output file, as `read` finds them. */
export async function graphResults(
  read: (file: string) => string | Promise<string>,
): Promise<GraphResults> {
  const results: Record<string, string[]> = {};
  for (const { file } of graphJob().sinks) {
    results[file] = (await read(file)).split('\n').slice(0, -1).sort();
  }
  return results;
}

/** The content of each input file. */
export function graphFiles(lines: number): [name: string, text: string][] {
  return Object.entries(graphInputs(lines)).map(([name, all]) => [
    `${name}.txt`,
    `${all.join('\n')}\n`,
  ]);
}
