/**
 * Long-running methods: they report progress before their answer.
 *
 * `reporting` makes such a method, `answerOf` awaits its answer. Of progress reports that are unread,
 * only the newest is kept, so reporting never slows the work. The work goes on when its caller leaves.
 */
import * as z from 'zod';
import { fault } from '../core/index.ts';
import { type RpcMethod, streaming } from './rpc-method.ts';

const count = z.int().nonnegative();
const itemSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('share'), done: count, total: count }),
  z.strictObject({ kind: z.literal('answer'), answer: z.unknown() }),
]);
type Item = z.infer<typeof itemSchema>;

/** Progress of a method. */
export interface Share {
  readonly done: number;
  readonly total: number;
}

/** A method with one answer, after the progress that `run` reports. */
export function reporting<P>(
  params: z.ZodType<P>,
  run: (params: P, onProgress: (share: Share) => void) => Promise<unknown>,
): RpcMethod {
  return streaming(params, (given) => itemsOf((onProgress) => run(given, onProgress)));
}

async function* itemsOf(
  work: (onProgress: (share: Share) => void) => Promise<unknown>,
): AsyncGenerator<Item> {
  let share = null as Share | null;
  let ended = false;
  let news = Promise.withResolvers<void>();
  const answer = work((progress) => {
    share = progress;
    news.resolve();
  });
  const end = (): void => {
    ended = true;
    news.resolve();
  };
  answer.then(end, end);
  for (;;) {
    await news.promise;
    if (ended) break;
    news = Promise.withResolvers();
    if (share !== null) yield { kind: 'share', ...share };
  }
  yield { kind: 'answer', answer: await answer };
}

/**
 * The answer of a method made by `reporting`, whose `items` these are.
 * @throws what the method throws; WIRE_INVALID
 */
export async function answerOf(
  items: AsyncIterable<unknown>,
  onProgress: (share: Share) => void,
): Promise<unknown> {
  let last: Item | null = null;
  for await (const item of items) {
    const { data = null } = itemSchema.safeParse(item);
    if (data?.kind === 'share') onProgress({ done: data.done, total: data.total });
    last = data;
  }
  if (last?.kind === 'answer') return last.answer;
  throw fault('WIRE_INVALID', { problem: 'a request ended without its result' });
}
