/** What membership says to people: one line per event, at once. */
import { fault, type Logger } from '../core/index.ts';
import { nodeIdOf, type Status } from './claim.ts';
import type { DeathCause, MemberEvent } from './effects.ts';

const causes: Readonly<Record<DeathCause, string>> = {
  unanswered: 'it does not answer',
  told: 'reported by other nodes',
  superseded: 'a new node has taken its address',
};

const accusations: Readonly<Record<Status, string>> = {
  alive: 'other nodes reported an unknown incarnation of this node',
  suspect: 'other nodes suspected this node',
  dead: 'other nodes declared this node dead',
  left: 'other nodes reported that this node had left',
};

/** A busy machine stops everybody a little now and then. */
const STALL_WARNING_MS = 1000;

export function report(log: Logger, event: MemberEvent): void {
  switch (event.kind) {
    case 'joined':
      return log.info(`${nodeIdOf(event.node)} joined`);
    case 'left':
      return log.info(`${nodeIdOf(event.node)} left`);
    case 'suspected':
      return log.warn(
        `${nodeIdOf(event.node)} is suspected${event.first ? '' : ' by other nodes'}`,
      );
    case 'alive':
      return log.info(`${nodeIdOf(event.node)} is alive again`, { was: event.was });
    case 'dead':
      return log.warn(`${nodeIdOf(event.node)} is declared dead: ${causes[event.cause]}`);
    default:
      return reportOfSelf(log, event);
  }
}

function reportOfSelf(log: Logger, event: MemberEvent): void {
  switch (event.kind) {
    case 'mode': {
      const { protocol, suspicion, version } = event.mode;
      const kind = suspicion ? 'with' : 'without';
      return log.info(`failure detection is now ${protocol} ${kind} suspicion`, { version });
    }
    case 'refuted':
      return log.warn(`${accusations[event.accused]}; it refuted the claim`);
    case 'connected':
      return log.info('connected to the cluster');
    case 'unanswered': {
      const seeds = event.seeds.join(', ');
      return log.warn(fault('SEEDS_SILENT', { seeds, tries: event.tries }).message);
    }
    case 'stalled': {
      const ms = Math.round(event.lateMs);
      const level = ms < STALL_WARNING_MS ? 'debug' : 'warn';
      return log[level](`this node was paused for ${ms} ms`);
    }
    case 'departed':
      return log.info('notified the other nodes that this node is leaving');
  }
}
