/** What the person who provisions has to log in with. */
import { join } from 'node:path';

/** Where secrets come from; null when there is none to be had. */
export interface Secrets {
  /** the passphrase of the key file `path` */
  passphrase(path: string): Promise<string | null>;
  /** the password of `login` (user@host) */
  password(login: string): Promise<string | null>;
}

export interface Credentials {
  readonly secrets: Secrets;
  /** socket of an SSH agent */
  readonly agent: string | null;
  /** home directory, where `~/` in paths, the default key files and the SSH configuration are */
  readonly home: string;
  /** the environment variables that the SSH configuration may refer to */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** `path` with its leading `~/` replaced by the home directory. */
export function expandHome(path: string, home: string): string {
  return path.startsWith('~/') ? join(home, path.slice(2)) : path;
}
