/** Each setup is tried with the real `ssh` and with RainStorm, which must reach the same verdict. */
import { execFile, execFileSync } from 'node:child_process';
import { generateKeyPairSync, verify } from 'node:crypto';
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { isFault, systemClock } from '../../src/core/index.ts';
import { destinationOf } from '../../src/provision/destination.ts';
import { readHostCertificate } from '../../src/provision/host-certificate.ts';
import { readPrivateKey } from '../../src/provision/key-files.ts';
import { expandTokens, readSshConfig, tokensOf } from '../../src/provision/ssh-config.ts';
import { connect } from '../../src/provision/ssh-connect.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { makeKey, startSshd, type TestSshd, whyNoSshd } from './helpers/sshd.ts';

const missing = whyNoSshd();
const secrets = { passphrase: async () => 'open sesame', password: async () => null };
const VM = { name: 'vm', host: 'vm', port: null, user: null, identity: null, fingerprint: null };

function keygen(...args: readonly string[]): string {
  return execFileSync('ssh-keygen', ['-q', ...args], { encoding: 'utf8' });
}

function publicKey(path: string): string {
  return readFileSync(`${path}.pub`, 'utf8').split(' ').slice(0, 2).join(' ');
}

/** Logs in to `vm` with both clients; `wanted` is `ok` or the code of RainStorm's refusal. */
async function bothSay(
  t: ExecutionContext,
  { home, addresses, port, userKey }: TestSshd,
  lines: readonly string[],
  wanted: string,
): Promise<void> {
  const path = join(home, '.ssh', 'config');
  const identity = lines.some((line) => /^IdentityFile/.test(line))
    ? []
    : [`IdentityFile ${userKey}`];
  const usual = [`HostName ${addresses[0]}`, `Port ${port}`, 'GlobalKnownHostsFile none'];
  const quiet = ['BatchMode yes', 'UpdateHostKeys no', 'KexAlgorithms curve25519-sha256'];
  writeFileSync(path, [...lines, ...identity, ...usual, ...quiet, ''].join('\n'));
  const complaint = await new Promise<string | null>((resolve) => {
    const args = ['-F', path, '-o', 'IdentityAgent=none', 'vm', 'true'];
    execFile('ssh', args, (error, _, stderr) => resolve(error === null ? null : stderr));
  });
  t.is(complaint === null, wanted === 'ok', `ssh with ${lines}: ${complaint}`);
  const credentials = { secrets, agent: null, home, env: process.env };
  try {
    const { signal } = new AbortController();
    const destination = await destinationOf(VM, credentials);
    (await connect(destination, { credentials, clock: systemClock, signal })).end();
    t.is('ok', wanted, lines.join());
  } catch (error) {
    if (!isFault(error)) throw error;
    t.is<string, string>(error.code, wanted, `${lines}: ${error.message}`);
  }
}

testUnless(missing, 'known_hosts and key files are found where ssh finds them', async (t) => {
  const sshd = await startSshd(t, 1);
  const { home, addresses, port, userKey, knownHosts } = sshd;
  process.env.SSH_TEST_HOME = home;
  const variable = (name: string): string => `\${${name}}`;
  const known = `UserKnownHostsFile ${home}/absent "${variable('SSH_TEST_HOME')}/my hosts-%p"`;
  await bothSay(t, sshd, [known], 'HOST_KEY_UNKNOWN');
  writeFileSync(join(home, `my hosts-${port}`), knownHosts);
  await bothSay(t, sshd, [known], 'ok');
  copyFileSync(userKey, join(home, `key-vm-${addresses[0]}`));
  await bothSay(t, sshd, [known, `IdentityFile ${variable('SSH_TEST_HOME')}/key-%n-%h`], 'ok');
  await bothSay(
    t,
    sshd,
    [known, `IdentityFile ${variable('SSH_UNSET')}/key`],
    'SSH_CONFIG_INVALID',
  );

  const global = join(home, 'global');
  writeFileSync(global, knownHosts.replace(/^\S+/, addresses[0]));
  const lines = ['UserKnownHostsFile /dev/null', `GlobalKnownHostsFile ${global}`];
  await bothSay(t, sshd, lines, 'ok');

  const config = join(home, '.ssh', 'config');
  for (const form of ['$SSH_TEST_HOME', variable('SSH_TEST_HOME')]) {
    writeFileSync(config, `IdentityAgent ${form}\n`);
    t.is(
      (await destinationOf(VM, { secrets, agent: 'other', home, env: process.env })).agent,
      home,
    );
  }
  // ssh prints ControlPath with its tokens expanded.
  const tokens = '/%%-%C-%h-%i-%k-%L-%l-%n-%p-%r-%u';
  writeFileSync(config, `ControlPath ${tokens}\nHostName real\nUser me\nPort 23\n`);
  const printed = execFileSync('ssh', ['-GT', '-F', config, 'vm'], { encoding: 'utf8' });
  const ours = expandTokens(tokens, tokensOf('vm', await readSshConfig(VM, home), home));
  t.is(ours, printed.match(/^controlpath (.*)$/m)?.[1] ?? '');
});

testUnless(missing, 'PKCS#8 keys log in, with or without a passphrase', async (t) => {
  const dir = tmpDir(t);
  const authorized = join(dir, 'authorized');
  const sshd = await startSshd(t, 1, ['Match all', `AuthorizedKeysFile ${authorized}`]);
  writeFileSync(join(dir, 'known'), sshd.knownHosts);
  const known = `UserKnownHostsFile ${dir}/known`;
  for (const [type, bits] of [
    ['rsa', '1024'],
    ['ecdsa', '384'],
  ]) {
    const path = join(dir, type);
    keygen('-t', type, '-b', bits, '-m', 'PKCS8', '-N', '', '-f', path);
    appendFileSync(authorized, `${publicKey(path)}\n`);
    await bothSay(t, sshd, [known, `IdentityFile ${path}`], 'ok');
  }
  const locked = join(dir, 'ecdsa');
  keygen('-p', '-m', 'PKCS8', '-P', '', '-N', 'open sesame', '-f', locked);
  t.regex(readFileSync(locked, 'utf8'), /BEGIN ENCRYPTED PRIVATE KEY/);
  t.is((await readPrivateKey(locked, secrets)).kind, 'key');
  t.deepEqual(await readPrivateKey(locked, { ...secrets, passphrase: async () => 'wrong' }), {
    kind: 'problem',
    says: `${locked}, for which the passphrase is wrong`,
  });

  // OpenSSH reads these only from version 9.6, so Node.js checks the signature.
  const pair = generateKeyPairSync('ed25519');
  writeFileSync(join(dir, 'ed'), pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const read = await readPrivateKey(join(dir, 'ed'), secrets);
  const data = Buffer.from('data');
  t.true(read.kind === 'key' && verify(null, data, pair.publicKey, read.key.sign(data)));
});

testUnless(missing, 'a host certificate is trusted only when ssh trusts it', async (t) => {
  const dir = tmpDir(t);
  const [ca, otherCa, host, known] = ['ca', 'other', 'host', 'known'].map((name) =>
    join(dir, name),
  );
  for (const path of [ca, otherCa]) makeKey(path);
  keygen('-t', 'ecdsa', '-N', '', '-f', host);
  const sign = (...args: readonly string[]): string =>
    keygen('-s', ca, '-I', 'vm', '-h', ...args, host);
  sign('-n', 'vm');
  // The server reads the certificate again for each connection.
  const sshd = await startSshd(t, 1, [`HostKey ${host}`, `HostCertificate ${host}-cert.pub`]);
  const [address] = sshd.addresses;
  const authority = `@cert-authority 127.* ${publicKey(ca)}\n`;
  const expect = (text: string, wanted: string, ...more: readonly string[]): Promise<void> => {
    writeFileSync(known, text);
    return bothSay(t, sshd, [`UserKnownHostsFile ${known}`, ...more], wanted);
  };
  await expect(authority, 'HOST_CERTIFICATE_INVALID');
  await expect(`@cert-authority vm ${publicKey(ca)}\n`, 'ok', 'HostKeyAlias vm');
  sign('-n', `other,${address}`, '-V', '-1d:+1d');
  await expect(authority, 'ok');
  const pipe = "s=require('net').connect(%p,'%h');process.stdin.pipe(s).pipe(process.stdout)";
  await expect(authority, 'ok', `ProxyCommand ${process.execPath} -e "${pipe}"`);
  const jump = ['Host jump', `HostName ${address}`, 'Host vm', 'ProxyJump jump', 'Host *'];
  await expect(authority, 'ok', ...jump);
  await expect(`@cert-authority *.org ${publicKey(ca)}\n`, 'HOST_KEY_UNKNOWN');
  await expect(`@cert-authority * ${publicKey(otherCa)}\n`, 'HOST_CERTIFICATE_INVALID');
  await expect(`${authority}@revoked * ${publicKey(ca)}\n`, 'HOST_KEY_REVOKED');
  await expect(`${authority}@revoked * ${publicKey(host)}\n`, 'HOST_KEY_REVOKED');
  sign('-n', address, '-V', '+1d:+2d');
  await expect(authority, 'HOST_CERTIFICATE_INVALID');
  sign('-n', address, '-V', '-2d:-1d');
  await expect(authority, 'HOST_CERTIFICATE_INVALID');
  await expect(`${authority}[${address}]:${sshd.port} ${publicKey(host)}\n`, 'ok');
});

testUnless(missing, 'a certificate of any authority type is read only if it is intact', (t) => {
  const dir = tmpDir(t);
  const [ca, host] = [join(dir, 'ca'), join(dir, 'host')];
  makeKey(host);
  const wire = (path: string): Buffer => Buffer.from(publicKey(path).split(' ')[1], 'base64');
  const signed = (...args: readonly string[]): Buffer => {
    keygen('-s', ca, '-I', 'vm', '-n', 'web1', ...args, host);
    return wire(`${host}-cert`);
  };
  for (const [type, bits] of [
    ['ed25519', '256'],
    ['ecdsa', '256'],
    ['ecdsa', '521'],
    ['rsa', '1024'],
  ]) {
    rmSync(ca, { force: true });
    keygen('-t', type, '-b', bits, '-N', '', '-f', ca);
    const bytes = signed('-h');
    t.like(readHostCertificate(bytes), { key: wire(host), authority: wire(ca) });
    bytes.write('web2', bytes.indexOf('web1'));
    t.throws(() => readHostCertificate(bytes), { message: /signature is invalid/ });
  }
  t.throws(() => readHostCertificate(signed()), { message: /not a host certificate/ });
  t.throws(() => readHostCertificate(signed('-h', '-t', 'ssh-rsa')), { message: /unsupported/ });
  const critical = signed('-h', '-O', 'critical:x=y');
  t.throws(() => readHostCertificate(critical), { message: /critical options/ });
});
