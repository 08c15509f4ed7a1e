/** What the nodes of a cluster ask each other about votes and membership in the control log. */
import * as z from 'zod';
import { answer, type Requests } from '../../api/index.ts';

const introduction = z.strictObject({
  voter: z.string(),
  node: z.string(),
  cores: z.number(),
  store: z.string(),
  /** the cluster that the node belongs to */
  cluster: z.string(),
});
/** What a node says about its voter and its store. */
export type Introduction = z.infer<typeof introduction>;

const ownVoter = z.strictObject({ voter: z.string() });

export interface ControlPeer {
  /** Asked by the leader of `cluster`. */
  introduce(cluster: string): Promise<Introduction>;
  /** The id of the node's own voter. */
  voter(): Promise<{ readonly voter: string }>;
  /** Takes a vote; `remove` is the voter's address or, since a new node may have that, its id. */
  takeVote(remove: string): Promise<void>;
}

export const controlPeerRequests = {
  introduce: {
    ...answer('cluster.introduce', ['cluster', z.string()]),
    read: parsed(introduction),
  },
  voter: { ...answer('cluster.voter'), read: parsed(ownVoter) },
  takeVote: answer('control.take-vote', ['remove', z.string()]),
} satisfies Requests<ControlPeer>;

/** Asks the control part of the node at an address. */
export type AskPeer = <T>(address: string, work: (peer: ControlPeer) => Promise<T>) => Promise<T>;

function parsed<T>(schema: z.ZodType<T>): (answered: unknown) => T {
  return (answered) => schema.parse(answered);
}
