/**
 * The patched programs of the crash, cluster and page tests. They are variants of one bundle, which the first test
 * that needs it builds for all the others.
 */
import { NODE_VARIANTS } from './patches/nodes.ts';
import { OWN_STATE_VARIANTS } from './patches/own-state.ts';
import { SINK_VARIANTS } from './patches/sinks.ts';
import { SOURCE_VARIANTS } from './patches/sources.ts';
import { STREAM_VARIANTS } from './patches/streams.ts';
import { PLANT_VARIANTS } from './plants.ts';
import { type Program, Workshop } from './program.ts';
import { fitsSources, type Variants } from './variants.ts';

const VARIANTS: Variants = {
  ...NODE_VARIANTS,
  ...OWN_STATE_VARIANTS,
  ...PLANT_VARIANTS,
  ...SINK_VARIANTS,
  ...SOURCE_VARIANTS,
  ...STREAM_VARIANTS,
};

let programs: Promise<Readonly<Record<string, Program>>> | undefined;

/** @throws if there is no such variant, or its patches are outdated; that does not affect the other variants */
export async function patchedProgram(name: string): Promise<Program> {
  if (!(name in VARIANTS)) throw new Error(`there is no variant '${name}'`);
  programs ??= build();
  const program = (await programs)[name];
  if (program !== undefined) return program;
  const patches = VARIANTS[name].map(({ file, from }) => `src/${file}: ${from}`);
  throw new Error(`a patch of '${name}' no longer matches exactly once:\n${patches.join('\n')}`);
}

/** The same as a command that needs no variables, for a script or another host. */
export async function patchedCommand(name: string): Promise<string[]> {
  const { command, env } = await patchedProgram(name);
  const variables = Object.entries(env).map(([variable, value]) => `${variable}=${value}`);
  return ['env', ...variables, ...command];
}

function build(): Promise<Readonly<Record<string, Program>>> {
  const workshop = new Workshop();
  process.once('exit', () => workshop.close());
  const current = Object.entries(VARIANTS).filter(([, patches]) => fitsSources(patches));
  return workshop.buildAll(Object.fromEntries(current));
}
