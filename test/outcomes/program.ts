/** The text of a job's file, and the command that runs it. */
import type { Sink } from './sinks.ts';
import type { Source } from './sources.ts';

export interface Program {
  readonly file: string;
  readonly text: string;
  /** The words after `run`. */
  readonly words: readonly string[];
}

interface Parts {
  readonly kind: string;
  readonly source: Source;
  readonly sink: Sink;
  /** Other changes than `query`, `step`, `comment` and `types` leave the program as it is. */
  readonly change: string;
}

export function programOf(parts: Parts): Program {
  const { kind, source, sink, change } = parts;
  const to = sink.options || sink.url === '-' || kind === 'after' ? [] : ['--to', sink.url];
  if (kind !== 'sql') {
    const comment = change === 'comment' ? '# edited\n' : '';
    return { file: 'q.py', text: comment + pythonText(parts), words: ['q.py', ...to] };
  }
  const follow = source.isFollowed ? ['--follow'] : [];
  const types = change === 'types' ? ['--types', 'k=VARCHAR'] : [];
  return { file: 'q.sql', text: sqlText(parts), words: ['q.sql', ...to, ...follow, ...types] };
}

/** A negative `v` is a dead letter, until the query or the step is edited to multiply `v` by 10 or 100. */
function queryOf({ kind, source, sink, change }: Parts): string {
  const hasStepBefore = kind === 'step' || kind === 'untyped';
  const from = hasStepBefore ? 'orders' : `'${source.url}'`;
  const where = change === 'query' || hasStepBefore ? '' : " WHERE v > 0 OR error('negative')";
  const value = change === 'query' ? 'v * 10' : 'v';
  if (sink.query === 'totals')
    return `SELECT k, sum(${value}) AS v FROM ${from}${where} GROUP BY k`;
  const distinct = sink.query === 'distinct' ? 'DISTINCT ' : '';
  return `SELECT ${distinct}k, ${value} AS v FROM ${from}${where}`;
}

function sqlText(parts: Parts): string {
  const { url, options } = parts.sink;
  const comment = parts.change === 'comment' ? '-- edited\n' : '';
  if (options === undefined) return `${comment}${queryOf(parts)}\n`;
  const listed = Object.entries(options).map(([name, value]) => `${name} '${value}'`);
  return `${comment}COPY (${queryOf(parts)}) TO '${url}' (${listed.join(', ')});\n`;
}

function pythonText(parts: Parts): string {
  const { kind, source, sink, change } = parts;
  const follow = `follow=${source.isFollowed ? 'True' : 'False'}`;
  const query = JSON.stringify(queryOf(parts));
  const lines = ['import rainstorm'];
  if (kind === 'step' || kind === 'untyped') {
    const types = kind === 'step' ? ", types={'k': 'BIGINT', 'v': 'BIGINT'}" : '';
    lines.push(
      `orders = rainstorm.csv(${source.url === '-' ? '' : `'${source.url}', ${follow}`})`,
      '@orders.transform',
      'def checked(order):',
      change === 'step' ? '    factor = 100' : "    factor = 1; assert int(order['v']) > 0",
      "    return {'k': int(order['k']), 'v': int(order['v']) * factor}",
      `results = rainstorm.sql(${query}, orders=orders${types})`,
    );
  } else {
    const types = change === 'types' ? ", types={'k': 'VARCHAR'}" : '';
    lines.push(`results = rainstorm.sql(${query}, ${follow}${types})`);
  }
  if (kind === 'after') {
    lines.push(
      '@results.transform',
      'def scaled(change):',
      "    if change['after']:",
      `        change['after']['v'] *= ${change === 'step' ? 100 : 1}`,
      '    return change',
      `results.to('${sink.url}', apply=True)`,
      'rainstorm.run()',
    );
  } else if (sink.options === undefined) {
    lines.push('results.run()');
  } else {
    const options = Object.entries(sink.options).map(([name, value]) => `${name}='${value}'`);
    lines.push(`results.to('${sink.url}', ${options.join(', ')})`, 'rainstorm.run()');
  }
  return `${lines.join('\n')}\n`;
}
