/** `~/.ssh/config`, agents and login shells as people have them, against a real OpenSSH server. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { isFault, systemClock } from '../../src/core/index.ts';
import type { Host } from '../../src/provision/host.ts';
import { HostTrust, parseHostWords } from '../../src/provision/index.ts';
import { RemoteHost } from '../../src/provision/remote-host.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { makeKey, startSshd, type TestSshd, whyNoSshd } from './helpers/sshd.ts';

const missing = whyNoSshd();

/** A server whose user has a configuration; `config` makes its text. */
class Place {
  readonly sshd: TestSshd;
  readonly #t: ExecutionContext;

  constructor(t: ExecutionContext, sshd: TestSshd) {
    this.#t = t;
    this.sshd = sshd;
    writeFileSync(this.file('known_hosts'), sshd.knownHosts);
  }

  file(name: string): string {
    return join(this.sshd.home, '.ssh', name);
  }

  configure(...lines: readonly string[]): void {
    writeFileSync(this.file('config'), `${lines.join('\n')}\n`, { mode: 0o600 });
  }

  /** Asks the host that is called `words` on a command line; gives what it says of itself. */
  async ask(words: string, { agent = null, identity = null }: Partial<Asked> = {}) {
    const [found] = parseHostWords(words).hosts;
    const host: Host = { ...found, identity, dir: join(this.sshd.home, 'far') };
    const far = new RemoteHost(host, {
      credentials: {
        secrets: { passphrase: async () => null, password: async () => null },
        agent,
        home: this.sshd.home,
      },
      trust: await HostTrust.read([this.file('known_hosts')]),
      clock: systemClock,
      signal: new AbortController().signal,
    });
    this.#t.teardown(() => far.close());
    return far.task('state');
  }
}

interface Asked {
  readonly agent: string | null;
  readonly identity: string | null;
}

async function placeOf(t: ExecutionContext, count: number, ...more: readonly string[]) {
  return new Place(t, await startSshd(t, count, more));
}

/** An agent with `count` keys that no server knows, then those in `files`. */
async function startAgent(t: ExecutionContext, count: number, files: readonly string[]) {
  const dir = tmpDir(t);
  const socket = join(dir, 'agent');
  const child = spawn('ssh-agent', ['-D', '-a', socket], { stdio: 'ignore' });
  t.teardown(async () => {
    const exit = once(child, 'exit');
    child.kill();
    await exit;
  });
  await until(() => existsSync(socket), { what: 'the agent' });
  const strangers = Array.from({ length: count }, (_, i) => join(dir, `stranger${i}`));
  for (const path of strangers) makeKey(path);
  const env = { ...process.env, SSH_AUTH_SOCK: socket };
  execFileSync('ssh-add', ['-q', ...strangers, ...files], { env });
  return socket;
}

testUnless(missing, 'a host is found by its name in the SSH configuration', async (t) => {
  const place = await placeOf(t, 1);
  const { addresses, port, userKey } = place.sshd;
  const key = place.file('lab');
  execFileSync('mv', [userKey, key]);
  const user = execFileSync('id', ['-un'], { encoding: 'utf8' }).trim();
  mkdirSync(place.file('conf.d'));
  writeFileSync(place.file('conf.d/lab'), `Host *.lab\n  Port ${port}\n  IdentityFile ${key}\n`);
  place.configure(
    `Include ${place.file('conf.d')}/*`,
    'Host node?.lab !node9.lab',
    `  hostname ${addresses[0]}`,
    `  User ${user}`,
    'Host *',
    `  hostname ${addresses[0]}`,
    '  User nobody-of-this-name',
  );
  t.is((await place.ask('node1.lab')).get('ours'), 'no');
  const other = await t.throwsAsync(place.ask('node9.lab'));
  t.regex(other.message, /refused the SSH login of nobody-of-this-name/, 'a pattern excludes it');
  const refused = await t.throwsAsync(place.ask('somebody@node1.lab'));
  t.regex(
    refused?.message ?? '',
    /refused the SSH login of somebody/,
    'what was typed has precedence',
  );

  place.configure('Host node1.lab', '  Hostnamen 127.0.0.1');
  const wrong = await t.throwsAsync(place.ask('node1.lab'));
  t.true(isFault(wrong, 'SSH_CONFIG_INVALID'), String(wrong));
  t.regex(wrong?.message ?? '', /config.* 2: Bad configuration option: hostnamen/);
});

testUnless(missing, 'a host behind jump hosts is reached through all of them', async (t) => {
  const place = await placeOf(t, 3);
  const [first, second, last] = place.sshd.addresses;
  const { port } = place.sshd;
  place.configure(
    `Host first`,
    `  HostName ${first}`,
    `Host second`,
    `  HostName ${second}`,
    `Host last`,
    `  HostName ${last}`,
    '  ProxyJump first,second',
    'Host *',
    `  Port ${port}`,
  );
  await place.ask('last');
  // Each server writes down who came: the last one saw the second, not this process.
  const seen = place.sshd.log().match(/Accepted publickey for \S+ from (\S+)/g) ?? [];
  t.is(seen.length, 3, place.sshd.log());

  const known = readFileSync(place.file('known_hosts'), 'utf8');
  writeFileSync(place.file('known_hosts'), known.replace(`[${second}]:${port},`, ''));
  const refused = await t.throwsAsync(place.ask('last'));
  t.regex(refused?.message ?? '', /the host key of second is not known .*`ssh second`/);
});

testUnless(missing, 'a ProxyCommand is the connection, and its complaint the reason', async (t) => {
  const place = await placeOf(t, 1);
  const { addresses, port } = place.sshd;
  const pipe = `const s=require('net').connect(process.argv[2],process.argv[1]);process.stdin.pipe(s).pipe(process.stdout)`;
  place.configure(
    'Host behind',
    `  HostName ${addresses[0]}`,
    `  Port ${port}`,
    `  ProxyCommand ${process.execPath} -e "${pipe}" %h %p`,
    'Host nowhere',
    '  ProxyCommand sh -c "echo the tunnel is closed >&2; exit 1"',
  );
  t.is((await place.ask('behind')).get('ours'), 'no');
  const refused = await t.throwsAsync(place.ask('nowhere'));
  t.regex(refused?.message ?? '', /cannot connect to nowhere by SSH \(the tunnel is closed\)/);
});

testUnless(missing, 'an agent with many keys logs in, however few the host lets try', async (t) => {
  const place = await placeOf(t, 1, 'MaxAuthTries 3');
  const { addresses, port, userKey } = place.sshd;
  const words = `${addresses[0]}:${port}`;
  const agent = await startAgent(t, 7, [userKey]);
  rmSync(userKey);
  t.is((await place.ask(words, { agent })).get('ours'), 'no', 'the eighth key is the right one');

  const before = place.sshd.log().length;
  t.is((await place.ask(words, { agent, identity: userKey })).get('ours'), 'no');
  const log = place.sshd.log().slice(before);
  t.notRegex(log, /Failed publickey|maximum authentication/, 'a named key is the first one tried');

  place.configure('Host *', '  IdentitiesOnly yes', `  IdentityFile ${userKey}`);
  t.is((await place.ask(words, { agent })).get('ours'), 'no');
  t.notRegex(place.sshd.log().slice(before), /maximum authentication/);

  rmSync(place.file('config'));
  const strangers = await startAgent(t, 12, []);
  const refused = await t.throwsAsync(place.ask(words, { agent: strangers }));
  t.true(isFault(refused, 'SSH_TOO_MANY_KEYS'), String(refused));
  t.regex(refused?.message ?? '', /set the right one with `identity:`/);
});

for (const shell of ['tcsh', 'fish']) {
  const path = `/usr/bin/${shell}`;
  const absent = existsSync(path) ? missing : `${shell} is not installed`;
  testUnless(absent, `a user whose login shell is ${shell} can have a node`, async (t) => {
    // sshd gives a command to the login shell as this gives it to another shell
    const forced = `ForceCommand ${path} -c "$SSH_ORIGINAL_COMMAND"`;
    const place = await placeOf(t, 1, forced);
    const { addresses, port, home } = place.sshd;
    const facts = await place.ask(`${addresses[0]}:${port}`);
    t.is(facts.get('dir'), join(home, 'far'));
  });
}
