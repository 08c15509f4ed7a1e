/**
 * Reads one profile for what the SDK's parser loses: names with spaces or letters outside ASCII, and everything after
 * ` ;` or ` #` in the command of a `credential_process`.
 */
import { readFile } from 'node:fs/promises';

interface Location {
  readonly profile: string;
  readonly filepath: string;
  readonly configFilepath: string;
}

/** The settings with lower-case names, without nested ones. The credentials file wins. */
export async function literalSettings(location: Location): Promise<Record<string, string>> {
  const { profile, filepath, configFilepath } = location;
  const headings = [profile, `"${profile}"`, `'${profile}'`].map((name) => `profile ${name}`);
  if (profile === 'default') headings.push(profile);
  return {
    ...(await readSection(configFilepath, headings)),
    ...(await readSection(filepath, [profile])),
  };
}

async function readSection(
  path: string,
  headings: readonly string[],
): Promise<Record<string, string>> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (['ENOENT', 'ENOTDIR', 'EISDIR'].includes(error.code ?? '')) return '';
    throw error;
  });
  const settings: [string, string][] = [];
  let isInside = false;
  for (const line of text.split('\n')) {
    const heading = /^\s*\[([^\]]*)\]/.exec(line)?.[1];
    if (heading !== undefined) isInside = headings.includes(heading.trim().replace(/\s+/, ' '));
    const [, name, value = ''] = /^(\w+)\s*=(.*)/.exec(line) ?? [];
    if (isInside && value.trim() !== '') settings.push([name.toLowerCase(), value.trim()]);
  }
  return Object.fromEntries(settings);
}
