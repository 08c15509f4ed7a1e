/** Nodes outlive the login that started them, also where systemd ends what users leave behind. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { systemClock } from '../../src/core/index.ts';
import { HostTrust, parseHostWords, type SessionOptions } from '../../src/provision/index.ts';
import { launcherScript } from '../../src/provision/launcher.ts';
import { sha256Of } from '../../src/provision/program.ts';
import { RemoteHost } from '../../src/provision/remote-host.ts';
import { SshSession } from '../../src/provision/ssh-session.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { LONG_MS } from './helpers/provisioned.ts';
import { makeKey } from './helpers/sshd.ts';
import { SystemdHost, whyNoSystemd } from './helpers/systemd-host.ts';

/** Stands for the program: what matters is whether the system lets it live. */
const NODE = '#!/bin/sh\n[ "$1" = version ] && exec echo 1.0\nexec sleep 600\n';
/** A process that has left its session, as `nohup` and `setsid` make it; prints its id. */
const LEFTOVER = 'setsid sleep 601 </dev/null >/dev/null 2>&1 & echo $!';

/** Connects its input and output to the host's SSH server. */
const PIPE = `const s=require('net').connect(22,'127.0.0.1');process.stdin.pipe(s).pipe(process.stdout)`;

testUnless(whyNoSystemd(), 'a node runs on where systemd ends what a user leaves', async (t) => {
  t.timeout(LONG_MS);
  const home = tmpDir(t);
  const identity = join(home, 'key');
  makeKey(identity);
  const system = await SystemdHost.start(t, readFileSync(`${identity}.pub`, 'utf8').trim());
  const hostKey = system.run('ssh-keyscan', '-t', 'ed25519', '127.0.0.1');
  writeFileSync(join(home, 'known_hosts'), hostKey.replace('127.0.0.1', 'lab'));
  configure(home, system.pid);
  const options: SessionOptions = {
    credentials: {
      secrets: { passphrase: async () => null, password: async () => null },
      agent: null,
      home,
    },
    trust: await HostTrust.read([join(home, 'known_hosts')]),
    clock: systemClock,
    signal: new AbortController().signal,
  };
  const [lab] = parseHostWords('lab').hosts;
  const host = { ...lab, identity };
  const loggedOut = () =>
    !system.runInside('loginctl', '--no-legend', 'list-sessions').includes('lab');

  const plain = await SshSession.open(host, options);
  const { stdout } = await plain.run(LEFTOVER, LONG_MS);
  t.true(isRunningIn(system, stdout));
  plain.close();
  await until(loggedOut, { what: 'the end of the first login' });
  const isEnded = (): boolean => !isRunningIn(system, stdout);
  await until(isEnded, { what: 'the end of what the user has left, as this host does it' });

  const first = new RemoteHost(host, options);
  const bytes = Buffer.from(NODE);
  const hash = sha256Of(bytes);
  const dir = (await first.task('probe', [hash])).get('dir') ?? '';
  await first.put({ name: 'part', bytes });
  await first.task('install', ['part', 'plain', hash]);
  await first.task('place', ['node.seeds', '']);
  await first.task('place', ['node.sh', launcherScript({ dir, version: hash, args: [] })]);
  t.is((await first.task('start', ['first'])).get('node'), 'running');
  first.close();
  await until(loggedOut, { what: 'the end of the login' });

  const second = new RemoteHost(host, options);
  t.teardown(() => second.close());
  t.is((await second.task('state')).get('node'), 'running');
});

function isRunningIn(system: SystemdHost, pid: string): boolean {
  return system
    .runInside('ps', '-eo', 'pid=')
    .split('\n')
    .some((each) => each.trim() === pid.trim());
}

function configure(home: string, pid: number): void {
  mkdirSync(join(home, '.ssh'));
  const command = `nsenter -t ${pid} -n ${process.execPath} -e "${PIPE}"`;
  const lines = ['Host lab', '  User lab', `  ProxyCommand ${command}`];
  writeFileSync(join(home, '.ssh', 'config'), `${lines.join('\n')}\n`);
}
