import type { ExecutionContext } from 'ava';
import type { Place } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { freePorts } from './kafka/servers.ts';

/** A cluster of one node, which has the layout of logs of any other. */
export async function startCluster(t: ExecutionContext, place: Place) {
  const [port] = await freePorts(1);
  const flags = ['--cluster', `127.0.0.1:${port}`];
  const start = async () => {
    const words = ['node', '--data', 'node', '--port', `${port}`];
    const started = startRainstorm(t, words, { cwd: place.dir });
    const isUp = async () => (await place.run(['members', ...flags])).stdout.includes('alive');
    await until(isUp, { what: 'the node' });
    return started;
  };
  let node = await start();
  return {
    run: (...words: string[]) => place.run([...words, ...flags]),
    done: (...words: string[]) => place.done(t, [...words, ...flags]),
    list: <T>(...words: string[]) => place.list<T>(...words, ...flags),
    stop: () => node.kill('SIGTERM'),
    async crash() {
      await node.kill('SIGKILL');
      node = await start();
    },
  };
}
