/** `rainstorm drain`: empties a node before maintenance. */
import type { DrainRow } from '../../api/index.ts';
import { fault, sleep, warning, warningLine } from '../../core/index.ts';
import { isStarting, type TaskView } from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { type Io, write } from '../io.ts';
import { askNode } from './cluster.ts';
import { printResult } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

const POLL_MS = 500;
const PROGRESS_MS = 5000;
/** A task that can move is reassigned, or gets a standby, within a second. */
const STUCK_MS = 30_000;
/** One large file, or one task with much state, can take this long. */
const SLOW_MS = 600_000;

async function drain(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, node] = line.words;
  if (line.flags.undo) {
    const { address } = await askNode(line, io, (cluster) => cluster.drain(node, 'undo'));
    const json = { node: address, drained: false };
    await printResult(line, io, { text: `${address} takes work again`, json });
    return 0;
  }
  const before = await ask(line, io, (service) => service.tasks());
  const { address } = await askNode(line, io, (cluster) => cluster.drain(node, 'start'));
  const { isNeededForQuorum } = await untilDrained(line, io, address);
  checkMoved(address, before, await ask(line, io, (service) => service.tasks()));
  if (isNeededForQuorum) {
    const message = warning('VOTE_NEEDED', { address });
    await write(io.stderr, `${warningLine(message)}\n`);
  }
  const text = `${address} is drained; it takes work again after a restart or \`rainstorm drain --undo\``;
  await printResult(line, io, { text, json: { node: address, drained: true, isNeededForQuorum } });
  return 0;
}

/** Waits until nothing is left on the node, and its tasks run elsewhere. @throws DRAIN_IMPOSSIBLE */
async function untilDrained(line: CommandLine, io: Io, address: string): Promise<DrainRow> {
  let shownAt = io.clock.now();
  let progress = { text: '', at: shownAt };
  for (;;) {
    await sleep(io.clock, POLL_MS);
    const row = await askNode(line, io, (cluster) => cluster.drain(address, 'check'));
    const tasks = await ask(line, io, (service) => service.tasks());
    const starting = tasks.filter(isStarting).length;
    const isLoading = tasks.some(({ vm, movingTo }) => vm === address && movingTo !== undefined);
    const isMoving = row.points > 0 || row.leads || starting > 0 || isLoading;
    if (!isMoving && row.tasks === 0) return row;
    const now = io.clock.now();
    const text = `tasks ${row.tasks + starting}, HyDFS points ${row.points}`;
    if (text !== progress.text) progress = { text, at: now };
    if (now - progress.at >= (isMoving ? SLOW_MS : STUCK_MS)) {
      const stuck = tasks.filter(({ vm, state }) => vm === address && state === 'running');
      const names = stuck.map(({ name }) => name).join(', ') || `its remaining work (${text})`;
      const problem = `no other node has taken ${names}`;
      const remedy =
        'check `rainstorm jobs` and `rainstorm points`, and repeat the command or pass --undo';
      throw fault('DRAIN_IMPOSSIBLE', { address, problem, remedy });
    }
    if (now - shownAt < PROGRESS_MS) continue;
    shownAt = now;
    await write(io.stderr, `still moving: ${text}\n`);
  }
}

/** @throws DRAIN_IMPOSSIBLE if a task that worked on the drained node now waits for an external system */
function checkMoved(address: string, before: readonly TaskView[], now: readonly TaskView[]): void {
  const worked = before.filter(({ vm, outage }) => vm === address && outage === undefined);
  const names = new Set(worked.map(({ name }) => name));
  const paused = now.find(({ name, outage }) => names.has(name) && outage !== undefined);
  if (paused === undefined) return;
  const problem = `${paused.name} is paused on ${paused.vm} (${paused.outage})`;
  throw fault('DRAIN_IMPOSSIBLE', { address, problem, remedy: 'fix that node, or pass --undo' });
}

export const drainCommand: Command = {
  usage: 'drain NODE',
  summary: 'move all work off a node before maintenance; --undo gives it work again',
  help: `NODE is an address from \`rainstorm members\`, or the host if it has one node. The command waits until other
nodes have its tasks, its leadership and its replicas. The node keeps its vote, and those replicas for which there
is no other node. It stays drained until it restarts.`,
  flags: [...REACH_FLAGS, 'json', 'undo'],
  words: [1, 1],
  run: drain,
};
