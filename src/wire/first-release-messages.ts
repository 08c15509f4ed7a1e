/**
 * The wording that the first release (7efb75f) expects for the faults that it acts on.
 *
 * That release renders a received fault with its own table and treats it as unknown unless the result equals
 * the received message, so it would stop retrying or fencing. These strings are part of the wire protocol:
 * never edit them. The wording that users see is in `core/fault-table.ts`.
 */
import type { Fault, FaultCode } from '../core/index.ts';

const templates: Readonly<Partial<Record<FaultCode, string>>> = {
  CONTROL_UNAVAILABLE:
    'the control log takes no decisions here ({reason}); run the command again on the node that leads',
  DISK_FAILED:
    'the disk failed while {doing} {path} ({reason}); this copy is not trusted any more, check the disk and run the same command again',
  DISK_FULL:
    'no space left while writing {path}; free some space and run the same command again, nothing acknowledged is lost',
  FENCED: 'writer {writer} of {name} has epoch {epoch}, but epoch {newest} has taken over',
  FILES_UNREACHABLE:
    '{name} could not be reached for {seconds} s ({reason}); see with `rainstorm members` whether the nodes that hold it run, and try again',
  FILE_EXISTS: 'the file {name} exists already; choose another name or remove it first',
  FILE_MISSING:
    'there is no file {name}; create it first, or list the files with `rainstorm fs ls`',
  FILE_TRIMMED:
    'byte {from} of {name} was trimmed, the file now begins at byte {trimmedTo}; read from there',
  JOB_STATE_REFUSED:
    'job {job} is {state} and cannot be {wish}; `rainstorm jobs` shows where every job stands',
  LOG_CLOSED: 'the log {path} is closed; open it again before appending to it',
  LOG_CORRUPT:
    'the log {path} is damaged at byte {offset}: {reason}; nothing was cut off, restore the file from a copy or remove what it belongs to',
  NOT_PRIMARY:
    'this node is not the primary of ring point {point} (configuration {version}); ask the node that the newest configuration names',
  PEER_CLOSED: '{peer} closed the connection: {reason}',
  PEER_FOREIGN:
    'what answers at {address} is not a RainStorm node like this one ({reason}); check the address, and that both have a --key-file or neither',
  PEER_LOST: 'the connection to {peer} broke ({reason}); check that the node still runs',
  PEER_SILENT:
    '{peer} has not answered for {seconds} s and is taken for dead; check that the node runs and is not stopped or overloaded',
  PEER_SLOW:
    '{peer} has left {bytes} bytes unread and its connection was closed; check that the node is not overloaded',
  PEER_UNREACHABLE:
    'cannot reach {address} ({reason}); check that a node runs there and that the network lets it answer',
  REPLICA_NOT_READY:
    '{name} cannot be served at this moment ({reason}); wait, clients ask again by themselves for a while',
  REQUESTS_TOO_MANY: '{peer} has {count} unanswered requests, which is the limit; try again later',
  REQUEST_UNKNOWN:
    'there is no request named {method} here; run the same release of rainstorm on every node',
  VOTER_UNKNOWN: '{address} is not a voter; the voters are {voters}, give one of them',
  WRITER_GAP:
    'writer {writer} of {name} appended number {seq}, but number {expected} comes next; open the writer again to learn where it stands',
  WRITER_NOT_OPEN:
    'writer {writer} appended to {name} with epoch {epoch}, which was never opened (the newest is {newest}); open the writer first',
};

/** The first release's message for a fault, or null if that release does not act on its code. */
export function firstReleaseMessage({ code, parameters }: Fault): string | null {
  const template = templates[code];
  return template?.replace(/\{(\w+)\}/g, (_, name: string) => String(parameters[name])) ?? null;
}
