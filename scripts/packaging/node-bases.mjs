/**
 * The Node.js binaries that executables are made of, without their symbols (a seventh smaller) where
 * there is a `strip` for them. That for the processor of this machine is in node_modules; npm would not
 * install another one there, so it comes from the registry as a packed file, once.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Complaint, root } from '../lib/setup.mjs';

/** Debian's packages qemu-user and libc6-arm64-cross run programs for arm64 here. */
const ARM_LIBRARIES = '/usr/aarch64-linux-gnu';
const strips = { x64: 'strip', arm64: 'aarch64-linux-gnu-strip' };

/** The command that runs programs for `processor` on this machine, as words; null when there is none. */
export function runnerFor(processor) {
  if (processor === process.arch) return [];
  const runs = existsSync(ARM_LIBRARIES) && spawnSync('qemu-aarch64', ['-version']).status === 0;
  return processor === 'arm64' && runs ? ['qemu-aarch64', '-L', ARM_LIBRARIES] : null;
}

/**
 * The path of a Node.js for `processor`, of the version that runs this.
 * @throws Complaint when it cannot be fetched
 */
export function nodeFor(processor) {
  const folder = join(root, 'dist', `node-${process.versions.node}-${processor}`);
  const base = join(folder, 'node');
  if (existsSync(base)) return base;
  mkdirSync(folder, { recursive: true });
  const fresh = `${base}.new`;
  const spec = `node-linux-${processor}@${process.versions.node}`;
  if (processor === process.arch) copyFileSync(process.execPath, fresh);
  else renameSync(fetchFile(spec, 'bin/node', folder), fresh);
  chmodSync(fresh, 0o755);
  const strip = strips[processor];
  const stripped = spawnSync(strip, [fresh], { encoding: 'utf8' });
  if (stripped.error === undefined && stripped.status !== 0) {
    throw new Complaint(
      `${strip} failed on ${fresh} (${stripped.stderr.trim()}); free some disk space or repair binutils`,
    );
  }
  renameSync(fresh, base);
  return base;
}

/**
 * Extracts `file` of the registry's package `spec` (NAME@VERSION) into `folder`, and returns its path.
 * @throws Complaint when it cannot be fetched
 */
export function fetchFile(spec, file, folder) {
  run('npm', ['pack', spec, '--silent', '--no-dry-run', '--pack-destination', folder]);
  const tarball = join(folder, `${spec.replace(/^@/, '').replace(/[@/]/g, '-')}.tgz`);
  const strip = `--strip-components=${file.split('/').length}`;
  run('tar', ['-xzf', tarball, '-C', folder, strip, `package/${file}`]);
  rmSync(tarball);
  return join(folder, basename(file));
}

function run(command, args) {
  const ran = spawnSync(command, args, { cwd: root, encoding: 'utf8' });
  if (ran.status === 0) return;
  const reason = ran.error?.message ?? ran.stderr.trim().split('\n').at(-1);
  throw new Complaint(
    `\`${[command, ...args].join(' ')}\` failed (${reason}); fix that error and try again`,
  );
}
