/** `rainstorm metrics`: what a Prometheus and a Grafana need to watch the nodes. */
import { readFileSync } from 'node:fs';
import { embedded, fault } from '../../core/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { type Io, write } from '../io.ts';
import { storedTokenOf } from '../serve-page.ts';

const FILES: Readonly<Record<string, string>> = {
  alerts: 'src/page/monitoring/alerts.yaml',
  grafana: 'src/page/monitoring/grafana.json',
};

async function metrics(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, what, ...targets] = line.words;
  if (what === 'scrape') {
    const token = await storedTokenOf(line, io, 'metrics');
    await write(
      io.stdout,
      scrapeConfig(token, targets.length === 0 ? ['127.0.0.1:7080'] : targets),
    );
    return 0;
  }
  if (!Object.hasOwn(FILES, what) || targets.length > 0) {
    const problem = `metrics expects scrape, alerts or grafana, not ${[what, ...targets].join(' ')}`;
    throw fault('USAGE', { problem });
  }
  const path = FILES[what];
  const text =
    embedded?.[path] ?? readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  await write(io.stdout, text);
  return 0;
}

function scrapeConfig(token: string, targets: readonly string[]): string {
  const all = targets.map(targetOf);
  const configs = [...new Set(all.map(({ scheme }) => scheme))].map((scheme) => {
    const group = all.filter((target) => target.scheme === scheme);
    const addresses = group.map(({ address }) => JSON.stringify(address)).join(', ');
    const labels = scheme === 'https' ? '        labels: { __scheme__: https }\n' : '';
    return `      - targets: [${addresses}]\n${labels}`;
  });
  return `scrape_configs:
  - job_name: rainstorm # the alerts and the dashboard select up{job="rainstorm"}
    scrape_interval: 15s
    honor_labels: true # \`job\` is the name of a RainStorm job
    authorization: { credentials: ${token} }
    static_configs:
${configs.join('')}`;
}

/** @throws USAGE */
function targetOf(text: string): { readonly scheme: string; readonly address: string } {
  const [, scheme = 'http', address] = /^(?:(https?):\/\/)?([^\s/#]+)\/?$/.exec(text) ?? [];
  if (address !== undefined) return { scheme, address };
  const problem = 'a scrape target must be HOST:PORT or https://HOST:PORT, without a path or token';
  throw fault('USAGE', { problem });
}

export const metricsCommand: Command = {
  usage: 'metrics scrape|alerts|grafana [HOST:PORT...]',
  summary: 'print a Prometheus scrape config, alert rules or a Grafana dashboard',
  help: `A node or run that serves the web UI (--ui) also exposes Prometheus metrics at /metrics. \`scrape\`
prints a scrape config with a token that grants access to the metrics only. Pass --key-file for nodes
that use a cluster key, and --data otherwise. HOST:PORT is the web UI address of each node; write
https://HOST:PORT for one that uses --ui-cert or an HTTPS proxy.`,
  flags: ['data', 'keyFile'],
  words: [1, Number.POSITIVE_INFINITY],
  run: metrics,
};
