/** `rainstorm ui`. */
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { type Io, write } from '../io.ts';
import { PAGE_FLAGS, placeOf, servePage, storedTokenOf } from '../serve-page.ts';
import { REACH_FLAGS } from './reach.ts';

async function ui(line: CommandLine, io: Io): Promise<ExitCode> {
  if (line.flags.token) {
    await write(io.stdout, `${await storedTokenOf(line, io, 'page')}\n`);
    return 0;
  }
  const interrupted = Promise.withResolvers<void>();
  const off = io.onInterrupt(() => interrupted.resolve());
  const place = await placeOf(line, io, true);
  await place.ask(async () => undefined); // an unreachable cluster is told now
  const page = await servePage(line, io, place);
  try {
    await interrupted.promise;
  } finally {
    off();
    await page.close();
  }
  return 0;
}

export const uiCommand: Command = {
  usage: 'ui',
  summary: 'serve the web UI for jobs, dead letters and nodes',
  help: `Serves the web UI on this machine and prints its link. The link contains an access token, so anyone
who has the link can see everything. Only a terminal gets the token; elsewhere, ask for it with --token.
For a cluster, the web UI queries any node and fails over to
another; the nodes need no additional open port. It is read-only unless you pass --ui-actions, which
allows stopping jobs. \`rainstorm run JOB --ui\` and \`rainstorm node --ui\` serve the same web UI.
See \`rainstorm help monitoring\`.`,
  flags: [...REACH_FLAGS, ...PAGE_FLAGS, 'token'],
  words: [0, 0],
  run: ui,
};
