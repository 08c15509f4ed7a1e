/** `--probe-bind`, for `node` and `run`. Nothing of it is loaded before it is wanted. */
import { closingAfter, plainLog } from '../core/index.ts';
import type { NodeSupervisor } from '../node/index.ts';
import type { Readiness } from '../page/index.ts';
import type { Command, ExitCode } from './command.ts';
import type { CommandLine } from './command-line.ts';
import type { Io } from './io.ts';
import { addressOf, placeOf } from './serve-page.ts';

/** `run`, which answers probes while it runs. */
export function withProbes(run: Command['run']): Command['run'] {
  return async (line, io) => {
    if (line.flags.probeBind === undefined) return run(line, io);
    const { runReadiness } = await import('../page/index.ts');
    const place = await placeOf(line, io, false);
    const served = { bind: line.flags.probeBind, readiness: runReadiness(place) };
    return whileServing(served, io, async () => run(line, io)).finally(() => place.close());
  };
}

/**
 * Answers probes while `body` runs a node. They begin before it opens, because it may wait for its seed.
 * @param supervisor null until the node has opened
 */
export async function withNodeProbes(
  { flags }: CommandLine,
  io: Io,
  supervisor: () => NodeSupervisor | null,
  body: () => Promise<ExitCode>,
): Promise<ExitCode> {
  if (flags.probeBind === undefined) return body();
  const { nodeReadiness, supervisedPlace } = await import('../page/index.ts');
  const readiness = nodeReadiness(() => {
    const opened = supervisor();
    return opened && supervisedPlace(opened);
  }, flags.voters);
  return whileServing({ bind: flags.probeBind, readiness }, io, body);
}

async function whileServing(
  { bind, readiness }: { readonly bind: string; readonly readiness: Readiness },
  io: Io,
  body: () => Promise<ExitCode>,
): Promise<ExitCode> {
  const { openProbes } = await import('../page/index.ts');
  const log = plainLog(io.stderr, io.clock);
  const probes = await openProbes({
    ...addressOf(bind, '--probe-bind'),
    readiness,
    changed: (awaited) =>
      log.info(awaited === null ? 'ready' : `not ready; waiting for ${awaited}`),
  });
  return closingAfter(() => probes.close(), body);
}
