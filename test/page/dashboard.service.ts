/** A real Prometheus with exactly the configuration that `rainstorm metrics` prints. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Service } from '../../src/api/index.ts';
import { nodePlace, type Place, tokenOf } from '../../src/page/index.ts';
import { makeKeyFile, readKeyFile } from '../../src/transport/index.ts';
import { command } from '../cli/helpers.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { startPrometheus, whyNoPrometheus } from './prometheus.ts';
import { servePlace, startClicks } from './windowed-job.ts';

/** Adds the one gauge that needs a broker. `test/connectors/kafka` checks it against a real one. */
function withConsumerLag(place: Place): Place {
  const lagging = (service: Service): Service => ({
    ...service,
    figures: async () => {
      const { gauges = [], ...figures } = await service.figures();
      const lag = { job: 'topic', stage: 'source', unreadRecords: 7 };
      return { ...figures, gauges: [...gauges, lag] };
    },
  });
  return {
    ...place,
    ask: (body) => place.ask((node) => body({ ...node, service: lagging(node.service) })),
  };
}

testUnless(
  whyNoPrometheus,
  'every dashboard query has data, and dead letters from before the first scrape raise an alert',
  async (t) => {
    const cwd = tmpDir(t);
    const printed = async (...words: string[]): Promise<string> =>
      (await command(cwd, ['metrics', ...words])).stdout;
    const node = await startClicks(t, cwd);
    await node.service.append('in.txt', Buffer.from('ann 1\nbroken\nbob 2\n'));
    const hasFailed = async (): Promise<boolean> =>
      (await node.service.figures()).stages.some(({ dead }) => dead === 1);
    await until(hasFailed, { what: 'the dead letter' });
    await makeKeyFile(join(cwd, 'key'));
    const metricsToken = tokenOf(await readKeyFile(join(cwd, 'key')), 'metrics');
    const page = await servePlace(t, withConsumerLag(nodePlace(node)), { metricsToken });

    writeFileSync(join(cwd, 'alerts.yaml'), await printed('alerts'));
    const scrape = await printed('scrape', new URL(page.link).host, '--key-file', 'key');
    const rules = 'global: { evaluation_interval: 2s }\nrule_files: [alerts.yaml]\n';
    writeFileSync(join(cwd, 'prometheus.yml'), rules + scrape);
    const query = await startPrometheus(t, cwd);
    const isScraped = async (): Promise<boolean> =>
      (await query('count_over_time(up[1m]) >= 2')).length > 0;
    await until(isScraped, { what: 'two scrapes within a minute' });

    const { panels } = JSON.parse(await printed('grafana'));
    for (const { title, interval, targets } of panels) {
      t.true(scrape.includes(`scrape_interval: ${interval}\n`), title);
      for (const { expr } of targets) {
        // Grafana's rate interval is at least four scrape intervals.
        const series = await query(expr.replace('$job', '.*').replace('$__rate_interval', '1m'));
        t.not(series.length, 0, `${title}: ${expr}`);
      }
    }
    const [keys] = await query('rainstorm_state_keys{job="clicks",stage="count"}');
    t.is(keys.value[1], '2');
    const firing = await query('ALERTS{alertstate="firing"}');
    t.deepEqual(
      firing.map(({ metric }) => [metric.alertname, metric.job]),
      [['RainStormDeadLetters', 'clicks']],
    );
  },
);
