/** A cluster of one or three brokers for the soaks. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Broker, Client, freePorts, whyNoKafka } from './servers.ts';

export class Brokers {
  readonly dir = mkdtempSync(join(tmpdir(), 'rainstorm-kafka-'));
  readonly all: readonly Broker[];
  readonly client: Client;

  static async start(count: number, settings: readonly string[] = []): Promise<Brokers> {
    if (whyNoKafka !== null) throw new Error(whyNoKafka);
    const brokers = new Brokers(await freePorts(count), settings);
    try {
      await Promise.all(brokers.all.map((broker) => broker.start()));
      return brokers;
    } catch (error) {
      await brokers.close();
      throw error;
    }
  }

  private constructor(ports: readonly number[], settings: readonly string[]) {
    const majority = (ports.length + 1) / 2;
    const shared = [
      `controller.quorum.voters=${ports.map((port, i) => `${i + 1}@127.0.0.1:${port + 1}`)}`,
      `offsets.topic.replication.factor=${ports.length}`,
      `transaction.state.log.replication.factor=${ports.length}`,
      `transaction.state.log.min.isr=${majority}`,
      `min.insync.replicas=${majority}`,
      // Spreads the coordinators over the brokers.
      'transaction.state.log.num.partitions=3',
      'leader.imbalance.check.interval.seconds=5',
      ...settings,
    ];
    this.all = ports.map(
      (port, i) => new Broker(join(this.dir, `${i}`), port, [...shared, `node.id=${i + 1}`]),
    );
    this.client = new Client(this.all.map(({ address }) => address).join(','));
  }

  /** Names only one broker, so that a job must find the others when that one is killed. */
  url(topic: string): string {
    return `kafka://${this.all[0].address}/${topic}`;
  }

  /** Kills the leader of the first partition of `topic`, and starts it again once another broker has taken over. */
  async crashLeader(topic: string): Promise<void> {
    const [id] = await this.client.call<number[]>('leaders', topic);
    await this.all[id - 1].kill();
    if (this.all.length > 1) await this.client.call('wait_for_new_leader', topic, id);
    await this.all[id - 1].start();
    await this.client.call('wait_for_replicas');
  }

  async close(): Promise<void> {
    await this.client.close();
    await Promise.all(this.all.map((broker) => broker.kill()));
    rmSync(this.dir, { recursive: true, force: true });
  }
}
