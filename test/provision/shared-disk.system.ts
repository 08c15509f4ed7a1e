/** Hosts that have their home directory in common: each keeps its node's data in a folder of its own. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { readRemoteFacts, remoteScript } from '../../src/provision/remote-script.ts';
import type { Ended } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { scriptProgram } from './helpers/executable.ts';
import { isRunning, LONG_MS, Provisioned, pidIn } from './helpers/provisioned.ts';
import { whyNoSshd } from './helpers/sshd.ts';

const missing = whyNoSshd();
const RECORD = '.rainstorm-host';

interface Row {
  readonly id: string;
  readonly state: string;
  readonly action: string;
}

/** The rows of an `up` that has succeeded. */
function rowsOf(t: ExecutionContext, { code, stdout, stderr }: Ended): Row[] {
  t.is(code, 0, stderr);
  return JSON.parse(stdout);
}

testUnless(
  missing,
  'hosts with one home directory run a node each, and find their data again',
  async (t) => {
    t.timeout(LONG_MS);
    const program = scriptProgram(join(tmpDir(t), 'program'));
    const place = await Provisioned.make(t, 2);
    place.shareDisk();
    const up = () => place.run('up', '--json', '--bin', program);
    const first = rowsOf(t, await up());
    t.deepEqual(
      first.map(({ state }) => state),
      ['healthy', 'healthy'],
    );
    t.is(new Set(first.map(({ id }) => id)).size, 2);
    const shared = place.dir(0);
    const others = readdirSync(join(shared, 'hosts')).map((name) => join(shared, 'hosts', name));
    const folders = [shared, ...others];
    const owners = () => folders.map((folder) => readFileSync(join(folder, RECORD), 'utf8'));
    const before = owners();
    t.deepEqual(before.map((text) => text.split('\n')[0]).sort(), ['vm1', 'vm2']);
    const pids = folders.map((folder) => pidIn(join(folder, 'node.pid')));
    t.true(pids.every(isRunning));
    const second = rowsOf(t, await up());
    t.true(second.every(({ action }) => action === 'up to date, left running'));

    const down = await place.run('down');
    t.is(down.stdout.match(/ stopped /g)?.length, 2, down.stdout);
    t.false(pids.some(isRunning));
    rowsOf(t, await up());
    t.deepEqual(owners(), before);
    t.is((await place.run('down', '--clean')).code, 0);
    t.false(existsSync(shared));
  },
);

testUnless(missing, 'the data of a release that recorded no host goes on being used', async (t) => {
  t.timeout(LONG_MS);
  const program = scriptProgram(join(tmpDir(t), 'program'));
  const place = await Provisioned.make(t, 1);
  rowsOf(t, await place.run('up', '--json', '--bin', program));
  t.is((await place.run('down')).code, 0);
  const data = join(place.dir(0), 'data');
  const { ino } = statSync(join(data, 'control'));
  rmSync(join(place.dir(0), RECORD));
  const [{ state }] = rowsOf(t, await place.run('up', '--json', '--bin', program));
  t.is(state, 'healthy');
  t.is(statSync(join(data, 'control')).ino, ino);
  t.false(existsSync(join(place.dir(0), 'hosts')));
  t.is((await place.run('down', '--clean')).code, 0);
});

/** The folder that the host `name`, with a node at `address`, finds below `dir`. */
function folderOf(dir: string, name: string, address: string, path = process.env.PATH): string {
  const place = { name, dir, bind: address, nodePort: 7070, advertise: null };
  const input = remoteScript('state', place);
  const env = { PATH: path, HOME: dir };
  const facts = readRemoteFacts(execFileSync('sh', { input, env, encoding: 'utf8' }));
  return facts.get('dir') ?? '';
}

test('a host is known by its name, and by its machine when it was renamed', (t) => {
  const dir = tmpDir(t);
  const machine = execFileSync('uname', ['-n'], { encoding: 'utf8' }).trim();
  const record = (folder: string, name: string, address: string): void => {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, RECORD), `${name}\n${machine} ${address}:7070\n`);
  };
  const second = join(dir, 'hosts', 'b');
  record(dir, 'a', '10.0.0.1');
  record(second, 'b', '10.0.0.2');
  t.is(folderOf(dir, 'a', '10.0.0.2'), dir, 'addresses were exchanged');
  t.is(folderOf(dir, 'b', '10.0.0.1'), second);
  t.is(folderOf(dir, 'renamed', '10.0.0.2'), second);
  t.is(folderOf(dir, 'c', '10.0.0.3'), join(dir, 'hosts', 'c'));
  record(second, 'renamed', '10.0.0.2');
  t.is(folderOf(dir, 'b', '10.0.0.9'), `${second}.new`, 'its name is that of another folder');
  t.is(folderOf(dir, '..', '10.0.0.9'), join(dir, 'hosts', '%2E.'));
});

test('on a network disk, data without a record belongs to the host whose address it names', (t) => {
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'node.log'), '10:00:00.000 listening on 10.0.0.1:7070\n');
  t.is(folderOf(dir, 'b', '10.0.0.2'), dir, 'a disk of this machine alone');
  const tools = mkdtempSync(join(tmpDir(t), 'bin-'));
  writeFileSync(join(tools, 'stat'), '#!/bin/sh\necho nfs\n', { mode: 0o755 });
  const path = `${tools}:${process.env.PATH}`;
  t.is(folderOf(dir, 'a', '10.0.0.1', path), dir);
  t.is(folderOf(dir, 'b', '10.0.0.2', path), join(dir, 'hosts', 'b'));
});
