/**
 * Jobs over a spreadsheet's export, whose stages say their totals at the end of the input.
 *
 *   table   one line per place, the newest
 *   fanned  the same behind a transform that gives every row to one more place
 *   log     all results, in two runs one after the other
 *   piped   the table of a stream on stdin, which comes in two pieces and from its beginning each time
 *
 * The scripts also write into the file `moments` what they are doing, so that a kill can be aimed at it
 * (`moments.ts`). Places and notes have delimiters, quotes and line breaks in them.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { between, type Random, seededRandom } from '../../src/core/index.ts';
import type { KilledJob } from './kills.ts';

export const tableJobNames = ['table', 'piped', 'fanned', 'log'] as const;
export type TableJobName = (typeof tableJobNames)[number];

export interface TableJob extends KilledJob {
  readonly name: TableJobName;
  /** what each of its runs reads; written by `writeRound` */
  readonly sources: readonly string[];
  /** where its operators write what they are doing */
  readonly moments: string;
  readonly encoding: 'utf8' | 'latin1';
}

const ROWS = 3000;
const PLACES = 30;
/** Rows a second, so that a kill finds the job reading. */
const RATE = 3000;
/** Between two totals, so that a kill finds the job at the end of its input. */
const TOTAL_SECONDS = 0.03;
/** Between the two pieces of a stream. */
const PIECE_SECONDS = 0.5;
const EVERYWHERE = 'überall';

/** While this file exists, each operator waits after its first total. */
export function holdFile(moments: string): string {
  return `${moments}.hold`;
}

/** A total per place, as one writes it; only `tell` and the pauses are for the test. */
const totals = (moments: string): string => `import json
import os
import sys
import time
from decimal import Decimal

engine = os.getppid()


def tell(what):
    with open(${JSON.stringify(moments)}, 'a') as moments:
        moments.write(f'{engine} {os.getpid()} {what}\\n')


tell('reading')
totals = {}
rows = {}
for line in sys.stdin:
    if line.startswith('key: '):
        place = line[5:-1]
    else:
        row = json.loads(line[7:])
        totals[place] = totals.get(place, 0) + Decimal(row['Betrag'])
        rows[place] = rows.get(place, 0) + 1
        print('filter')
tell('ending')
for place, total in totals.items():
    time.sleep(${TOTAL_SECONDS})
    print(f'emit\\nkey: {place}\\nvalue: {total} in {rows[place]} rows')
    while os.path.exists(${JSON.stringify(holdFile(moments))}) and os.getppid() == engine:
        time.sleep(${TOTAL_SECONDS})
sys.stdout.flush()
tell('over')
`;

const everywhere = `import json
import sys
for line in sys.stdin:
    if line.startswith('key: '):
        key = line
    else:
        row = json.loads(line[7:])
        row['Ort'] = '${EVERYWHERE}'
        sys.stdout.write('emit\\n' + key + 'value: ' + json.dumps(row) + '\\n')
        sys.stdout.write('forward\\n' + key + line)
`;

/** Writes the job file `job.yaml` and its scripts into `dir`. */
export function writeTableJob(dir: string, name: TableJobName, seed: number): TableJob {
  const moments = join(dir, 'moments');
  const encoding = seed % 2 === 0 ? 'latin1' : 'utf8';
  writeFileSync(join(dir, 'totals.py'), totals(moments));
  writeFileSync(join(dir, 'everywhere.py'), everywhere);
  const text = `name: ${name}
sources: [{ file: ${name === 'piped' ? "'-'" : 'in.csv'}, format: csv, encoding: ${encoding}, rate: ${RATE} }]
stages:
${name === 'fanned' ? '  - { name: everywhere, type: transform, run: everywhere.py, tasks: 2 }\n' : ''}\
  - { name: total, type: aggregate, run: totals.py, keyBy: Ort, tasks: 4 }
sink: { file: out.txt, ${name === 'log' ? 'keep: all, again: append' : 'keep: last'} }
`;
  writeFileSync(join(dir, 'job.yaml'), text);
  const rounds = name === 'log' ? 2 : 1;
  const oracle = [
    ...(encoding === 'latin1' ? ['--encoding', 'latin-1'] : []),
    ...(name === 'fanned' ? ['--all', EVERYWHERE] : []),
    ...(name === 'log' ? ['--log'] : []),
  ];
  const sources = Array.from({ length: rounds }, (_, i) => join(dir, `round-${i}.csv`));
  const destination = join(dir, 'out.txt');
  return { name, title: name, dir, oracle, sources, destination, moments, encoding };
}

/** Writes what the next run reads; a copy stays for the oracle. */
export function writeRound(
  { dir, sources, encoding }: TableJob,
  round: number,
  seed: number,
): void {
  const random = seededRandom(seed * 100 + round);
  const lineEnd = between(random, 0, 2) === 0 ? '\n' : '\r\n';
  const mark = encoding === 'utf8' && between(random, 0, 2) === 0 ? '\ufeff' : '';
  const rows = Array.from({ length: ROWS }, (_, i) =>
    [i, quoted(placeOf(random)), amountOf(random), quoted(noteOf(random))].join(';'),
  );
  const text = mark + ['Nr;Ort;Betrag;Notiz', ...rows, ''].join(lineEnd);
  for (const path of [join(dir, 'in.csv'), sources[round]]) writeFileSync(path, text, encoding);
}

/** A command line that runs `command` with the stream on its stdin, in the same process. */
export function fed(command: readonly string[]): readonly string[] {
  const feed = `{ head -c 60000; sleep ${PIECE_SECONDS}; cat; } < in.csv`;
  return ['bash', '-c', `exec "$@" < <(${feed})`, 'bash', ...command];
}

function placeOf(random: Random): string {
  const i = between(random, 0, PLACES);
  return [`Köln ${i}`, `Bad\nHomburg ${i}`, `Halle; Saale ${i}`, `"Mitte" ${i}`, `${i}`][i % 5];
}

/** `-1.234,50` */
function amountOf(random: Random): string {
  const cents = between(random, 0, 500_000);
  const whole = String(Math.floor(cents / 100)).replace(/(?<=\d)(?=\d{3}$)/, '.');
  const sign = between(random, 0, 4) === 0 ? '-' : '';
  return `${sign}${whole},${String(cents % 100).padStart(2, '0')}`;
}

function noteOf(random: Random): string {
  const notes = ['', 'bezahlt', 'erst "morgen"; sagt er', 'Zeile 1\nZeile 2;\r\n\n"', 'Grüße, 1,5'];
  return notes[between(random, 0, notes.length)].repeat(between(random, 1, 4));
}

function quoted(text: string): string {
  return /[;"\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
