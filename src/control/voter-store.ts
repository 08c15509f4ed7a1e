/** Opens the durable part of a voter, which begins with its first members if it is new. */
import { assert, systemRandom } from '../core/index.ts';
import { isVoter, type Members, RaftStore } from './raft/index.ts';
import type { VoterOptions } from './voter-options.ts';

export function openVoterStore(options: VoterOptions): Promise<RaftStore> {
  const { disk, dir, sync, log, random = systemRandom, address, begin } = options;
  return RaftStore.open({
    disk,
    dir,
    sync,
    log,
    random,
    ...(options.segmentBytes === undefined ? {} : { segmentBytes: options.segmentBytes }),
    ...(options.id === undefined ? {} : { id: options.id }),
    begin: begin === 'joins' ? null : (id) => firstMembers(begin, id, address),
  });
}

function firstMembers(begin: 'alone' | Members, id: string, address: string): Members {
  if (begin === 'alone') return [{ id, address, votes: true }];
  assert(isVoter(begin, id), 'who begins a group is one of its voters');
  return begin;
}
