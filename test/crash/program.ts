/**
 * The program as one bundled file, which starts several times faster than the tree, and variants of
 * it with a guard taken out (`variants.ts`).
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PROGRAM_FLAGS } from '../../scripts/lib/node-flags.mjs';
import { bundle } from '../../scripts/packaging/bundle.mjs';
import { textsInside, writeProgram } from '../../scripts/packaging/test-program.mjs';
import { largePages, projectRoot, rainstormCommand } from '../helpers/processes.ts';
import { type Patch, patchesPlugin, variantsPlugin } from './variants.ts';

export type { Patch };

const NODE_MAJOR = 24;

/** A way to start the program. */
export interface Program {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** Builds programs into one folder, which `close` removes. */
export class Workshop {
  readonly #dir = mkdtempSync(join(tmpdir(), 'rainstorm-crash-'));
  #built = 0;

  /** The program with `patches`; as it is when there are none. */
  async build(patches: readonly Patch[] = []): Promise<Program> {
    const { RAINSTORM_BIN: executable = '', RAINSTORM_TEST_PROGRAM: built = '' } = process.env;
    const isBuilt = executable !== '' || built !== '';
    if (patches.length === 0 && isBuilt) return { command: rainstormCommand(), env: largePages };
    if (patches.length === 0) return (await this.buildAll({ asIs: patches })).asIs;
    this.#built += 1;
    const main = join(this.#dir, `${this.#built}.cjs`);
    const plugins = [patchesPlugin(patches)];
    const texts = await textsInside(NODE_MAJOR);
    writeFileSync(main, await bundle('src/main.ts', texts, NODE_MAJOR, { plugins }));
    return { command: [process.execPath, ...PROGRAM_FLAGS, main], env: largePages };
  }

  /**
   * A program for each of `variants`, from one bundle, which starts from compiled code. All of them are
   * loaded: a change of `main.ts` needs `build`.
   */
  async buildAll<K extends string>(
    variants: Readonly<Record<K, readonly Patch[]>>,
  ): Promise<Readonly<Record<K, Program>>> {
    this.#built += 1;
    const main = join(this.#dir, `${this.#built}.cjs`);
    await writeProgram(main, NODE_MAJOR, [variantsPlugin(variants)], PROGRAM_FLAGS);
    const command = [process.execPath, ...PROGRAM_FLAGS, main];
    const named = Object.keys(variants).map((name) => {
      return [name, { command, env: { ...largePages, RAINSTORM_VARIANT: name } }];
    });
    return Object.fromEntries(named);
  }

  /** The module `entry` (a path from the top of the project) with `patches`, and its own copy of all that it imports. */
  async load<T>(entry: string, patches: readonly Patch[]): Promise<T> {
    const main = await this.script(entry, patches);
    return createRequire(main)(main);
  }

  /** The path of a script that `node` starts several times faster than `entry`, which may not await at its top. */
  async script(entry: string, patches: readonly Patch[] = []): Promise<string> {
    this.#built += 1;
    const top = join(this.#dir, String(this.#built));
    // as deep as a module of `src`, which looks for the description of the package from there
    const main = join(top, 'src', 'any', 'module.cjs');
    mkdirSync(dirname(main), { recursive: true });
    copyFileSync(join(projectRoot, 'package.json'), join(top, 'package.json'));
    const plugins = [patchesPlugin(patches)];
    writeFileSync(main, await bundle(entry, null, NODE_MAJOR, { plugins }));
    return main;
  }

  close(): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Limits so small that a short job has many batches, and rolls, checkpoints and trims all the time. */
export const smallLimits: readonly Patch[] = [
  {
    file: 'worker/commits/log-commit.ts',
    from: 'CHECKPOINT_BYTES = 8 * 1024 * 1024',
    to: 'CHECKPOINT_BYTES = 96 * 1024',
  },
  {
    file: 'worker/commits/log-commit.ts',
    from: 'CHECKPOINT_RECORDS = 1024',
    to: 'CHECKPOINT_RECORDS = 5',
  },
  { file: 'worker/state/replay-file.ts', from: 'PART_RECORDS = 1024', to: 'PART_RECORDS = 3' },
  { file: 'worker/state/replay-file.ts', from: 'WORTH = 4', to: 'WORTH = 1' },
  {
    file: 'worker/sources/position-log.ts',
    from: 'POSITION_BYTES = 4 * 1024 * 1024',
    to: 'POSITION_BYTES = 64 * 1024',
  },
  // A source that is longer than this logs positions before it ends.
  {
    file: 'worker/sources/source-task.ts',
    from: 'SOURCE_QUEUE_BYTES = 8 * 1024 * 1024',
    to: 'SOURCE_QUEUE_BYTES = 4 * 1024 * 1024',
  },
  { file: 'tuples/block.ts', from: 'BLOCK_BYTES = 1024 * 1024', to: 'BLOCK_BYTES = 256 * 1024' },
  {
    file: 'worker/channels/input-queue.ts',
    from: 'BATCH_BYTES = BLOCK_BYTES;',
    to: 'BATCH_BYTES = 32 * 1024;',
  },
  {
    file: 'hydfs/file-store.ts',
    from: "const { disk, sync = 'group', segmentBytes, log,",
    to: "const { disk, sync = 'group', segmentBytes = 64 * 1024, log,",
  },
];

/**
 * Added to `smallLimits`. A source logs positions only until it has read everything, and none while it is
 * logging one. This makes it wait for acknowledgements after `queueBytes`, and for each position, so
 * that it logs one at least for every `queueBytes` and 64 KiB, however slow the consumers and the disk are.
 */
export function regularPositions(queueBytes: number): readonly Patch[] {
  const file = 'worker/sources/source-task.ts';
  const isFull = 'live.queuedBytes > this.#queueBytesMax';
  return [
    {
      file,
      from: 'SOURCE_QUEUE_BYTES = 4 * 1024 * 1024',
      to: `SOURCE_QUEUE_BYTES = ${queueBytes}`,
    },
    { file, from: isFull, to: `${isFull} || live.log.isLogging` },
  ];
}
