import { searchManual } from '../../src/manual/index.ts';

/** The headings of the first three results of `rainstorm help`. */
export function firstHeadings(query: string): string[] {
  const headings = searchManual(query)?.match(/(?<=^## ).*(?= \(`rainstorm help)/gm) ?? [];
  return headings.slice(0, 3);
}

/** Invented questions in everyday words, each with the heading of the section that answers it. */
export const OPERATOR_QUESTIONS: Readonly<Record<string, string>> = {
  'upsert into PostgreSQL': 'Upsert into a table',
  'join a cluster': 'Join a cluster',
  'remove a node from the cluster': 'Add or remove a node',
  'replace a dead node': 'Replace a dead node or a disk',
  'my job is falling behind': 'Slow jobs, and jobs that fall behind',
  'is my job healthy': 'Check the health of a job',
  'set up alerts in Prometheus': 'Alerts',
  'open the web UI from another machine': 'Open the web UI from another machine',
  'see the logs of a job': 'Read the logs and printed output of a job',
  'stop a running job': 'Stop, cancel or delete a running job',
  'resume a job after a crash': 'Pause and resume a job',
  'reprocess failed records': 'List and retry failed records',
  'free up disk space': 'Free disk space, and delete old jobs',
  'back up a job': 'Back up a job with a savepoint',
  'upgrade the cluster without downtime': 'Upgrade a cluster',
  'read a Kafka topic from the beginning': 'Read from a topic',
  'connect to Kafka with TLS': 'Secured and hosted Kafka',
  'run a job as a systemd service': 'Run as a service',
  'give a stage more tasks': 'Scale a running job to more or fewer tasks',
  'replication slot is growing': 'The replication slot',
  'change the code of a running job': 'Deploy new code to a Python job',
  'write Parquet files to S3': 'Writing Parquet and other files',
  'how do I reboot a machine safely': 'Restart a node, or reboot its machine',
  'take a node out for maintenance': 'Empty a node for maintenance',
  'the cluster lost quorum': 'Recover from a lost majority',
  'rotate the cluster key': 'Security: encrypted traffic and the cluster key',
  'which ports must be open in the firewall': 'Join a cluster',
  'autoscale a stage': 'Autoscaling',
  'what permissions does the S3 bucket need': 'Permissions and IAM policy',
  'PostgreSQL failover': 'Survive a failover',
  'look at the state of a running job': 'Inspect the state of a running job',
  'run a load every night': 'Load a table every night',
  'open the web page from my laptop': 'Open the web UI from another machine',
  'which step is slow': 'List jobs, and find the slow step',
  'add more workers to a running job': 'Scale a running job to more or fewer tasks',
  'a node died what do I do': 'Fault tolerance: when a node or the leader dies',
  'restart a node without losing data': 'Restart a node, or reboot its machine',
  'delete old jobs': 'Free disk space, and delete old jobs',
  'change the settings of a node': 'Change the settings of a node',
  'how many records are waiting': 'Backlog: how many records are waiting',
};
