/** What the engine passes to a connector, for tests that call one directly. */
import { randomBytes } from 'node:crypto';
import type { ExecutionContext } from 'ava';
import type { ConnectorContext } from '../../src/connectors/connector.ts';
import { silentLog, systemClock } from '../../src/core/index.ts';

export interface Settings {
  readonly url: string;
  readonly options?: object;
  readonly env?: Readonly<Record<string, string>>;
  readonly warn?: ConnectorContext<object, unknown>['warn'];
  /** Replaces the real clock, and shows what a task would wait for. */
  readonly task?: Pick<ConnectorContext<object, unknown>, 'clock' | 'waitsFor'> | undefined;
  readonly jobName?: string | undefined;
}

/** The context of one source or sink of a new job. Its connections end with the test. */
export function contextFor<Spec>(t: ExecutionContext, settings: Settings, spec: Spec) {
  const { url, options = {}, env = {}, jobName = 'My Job' } = settings;
  const over = new AbortController();
  t.teardown(() => over.abort());
  const context: ConnectorContext<object, Spec> = {
    ...{ url, options, spec, env, id: `${randomBytes(16).toString('hex')}_k0`, jobName },
    ...{
      baseDir: '/',
      clock: systemClock,
      log: silentLog,
      signal: over.signal,
      warn: settings.warn,
    },
    ...settings.task,
  };
  return { ...context, note: () => undefined };
}
