/** A disk that is really full: a small file system of its own, in a namespace of its own. */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { type Ended, rainstormCommand, startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { Place, same } from './helpers/place.ts';

const LINES = 20_000;
const alone = ['unshare', '--user', '--map-root-user', '--mount'];

/** Why no file system can be mounted here; null when one can. */
function whyNotMounted(): string | null {
  const [program, ...args] = alone;
  const tried = spawnSync(program, [...args, 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']);
  return tried.status === 0 ? null : 'no file system can be mounted in a namespace of its own';
}

const rainstorm = rainstormCommand()
  .map((word) => `'${word}'`)
  .join(' ');

/** Runs `lines` of bash beside `small`, an empty file system of that size. */
function onSmallDisk(t: ExecutionContext, size: string, lines: readonly string[]): Promise<Ended> {
  const { dir } = new Place(t);
  const script = ['mkdir small', `mount -t tmpfs -o size=${size} tmpfs small`, ...lines].join('\n');
  return startProcess(t, [...alone, 'bash', '-c', script], { cwd: dir }).ended;
}

testUnless(
  whyNotMounted(),
  'a disk that is full ends a run with one sentence, and the same command goes on once there is room',
  async (t) => {
    const place = new Place(t);
    const lines = Array.from({ length: LINES }, (_, i) => `${i}`.padStart(100, '.'));
    place.write('in.txt', `${lines.join('\n')}\n`);
    const words = place.job({
      sources: ['in.txt'],
      stages: [same, { ...same, name: 'again' }],
      sink: { file: 'out.txt', format: 'value' },
    });
    mkdirSync(place.path('small'));
    const run = [...rainstormCommand(), ...words, '--quiet', '--data', 'small/data']
      .map((word) => `'${word}'`)
      .join(' ');
    const script = [
      // It holds the operators, but not the logs.
      'mount -t tmpfs -o size=2m tmpfs small',
      `${run}; echo "first: $?"`,
      // by both names: with one, mount repeats options that only root may give
      'mount -o remount,size=100m tmpfs small',
      `echo ---- >&2; ${run}; echo "second: $?"`,
    ].join('\n');
    const ended = await startProcess(t, [...alone, 'bash', '-c', script], { cwd: place.dir }).ended;
    t.is(ended.stdout, 'first: 1\nsecond: 0\n', ended.stderr);
    const [first, second] = oneLine(ended.stderr).split('----\n');
    t.regex(
      first,
      /^job job \(\w+\) starts\nrainstorm: [^\n]*no space left while writing [^\n]*; free some disk space and run the same command again [^\n]*\n$/,
    );
    t.regex(second, /^job job \(\w+\) resumed/);
    t.deepEqual(place.lines().sort(), lines);
  },
);

testUnless(
  whyNotMounted(),
  'on a disk without any space files are listed, read and removed, and then there is room again',
  async (t) => {
    const fs = (words: string): string => `${rainstorm} fs ${words} --data small/data`;
    const ended = await onSmallDisk(t, '20m', [
      `head -c 4000000 /dev/zero | ${fs('create large - --quiet')}`,
      'cat /dev/zero > small/rest 2>/dev/null',
      `${fs('ls --json')} | grep -c large`,
      `${fs('cat large')} | wc -c`,
      fs('rm large'),
      `echo again | ${fs('create small - --quiet')}`,
      fs('cat small'),
    ]);
    t.is(ended.stderr, '');
    t.regex(
      ended.stdout,
      /^created large .*\n1\n4000000\nremoved large\ncreated small .*\nagain\n$/,
    );
  },
);

testUnless(
  whyNotMounted(),
  'a command whose disk fills up meanwhile ends well, and the next one says that it is full',
  async (t) => {
    // The append has the directory until its input ends, which is when there is no space any more.
    const ended = await onSmallDisk(t, '2m', [
      `${rainstorm} fs create a --data small/data`,
      'fill() { until grep -qs released.:false small/data/lock.*; do sleep 0.01; done; cat /dev/zero > small/rest; }',
      `fill 2>/dev/null | ${rainstorm} fs append a --quiet --data small/data; echo "first: $?"`,
      'cat /dev/zero >> small/rest 2>/dev/null', // what the first one has given back
      `${rainstorm} fs ls --data small/data; echo "second: $?"`,
    ]);
    t.regex(ended.stdout, /\nfirst: 0\nsecond: 1\n$/, ended.stderr);
    t.regex(
      oneLine(ended.stderr),
      /^rainstorm: no space left while writing [^\n]*data; free some disk space [^\n]*\n$/,
    );
  },
);

testUnless(
  whyNotMounted(),
  'a disk without room for the Python package is called full',
  async (t) => {
    const withoutCache = `XDG_CACHE_HOME=/dev/null ${rainstorm}`;
    const ended = await onSmallDisk(t, '256k', [`${withoutCache} fs create a --data small/data`]);
    t.regex(oneLine(ended.stderr), /^rainstorm: no space left while writing [^\n]*\n$/);
  },
);
