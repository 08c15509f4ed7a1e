/**
 * Translates the file of `up --env-file` into the shell script that a node's launcher reads. Pure.
 *
 *   # a comment
 *   [export] NAME=the rest of the line, without the spaces around it
 *   [export] NAME='any text, also several lines'
 *   [export] NAME="the same, where a backslash escapes one of " \ $ `"
 *
 * Nothing is expanded. Only this parser reads the user's file, because shells and systemd would each
 * read it differently. An error gives a line number and never the text, which may be a secret.
 */
import { isUtf8 } from 'node:buffer';
import { fault } from '../core/index.ts';
import { shellCommand } from './quote.ts';

/** Linux refuses to start a program with a longer `NAME=value` (MAX_ARG_STRLEN). */
const VARIABLE_BYTES_MAX = 128 * 1024 - 1;

const IGNORED_LINE = /^[ \t]*(?:#[^\n]*)?\n/;
const NAME = /^[ \t]*(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=[ \t]*/;
const QUOTED_VALUE = /^(?:'([^']*)'|"((?:[^"\\]|\\.)*)")(?:[ \t]+#[^\n]*|[ \t]*)\n/s;
/** A shell would refuse or overwrite these. */
const SHELL_VARIABLE =
  /^(?:_|BASH(?:OPTS|PID|_VERSINFO)|E?UID|GROUPS|LINENO|OPTIND|PPID|S?RANDOM|SECONDS|SHELLOPTS|SHLVL)$/;

/** @throws ENV_FILE_INVALID */
export function environmentScript(bytes: Uint8Array, path: string): string {
  const variables = parseEnvFile(bytes, path);
  // Sorted, so that reordering the file does not ask for a restart.
  const lines = [...variables].map(([name, value]) => `export ${name}=${shellCommand([value])}\n`);
  return lines.sort().join('');
}

function parseEnvFile(bytes: Uint8Array, path: string): Map<string, string> {
  if (!isUtf8(bytes) || bytes.includes(0)) {
    throw fault('ENV_FILE_INVALID', { path, reason: 'it is not UTF-8 text' });
  }
  const text = `${new TextDecoder().decode(bytes).replace(/\r\n?/g, '\n')}\n`;
  const variables = new Map<string, string>();
  let offset = 0;
  const invalid = (problem: string): Error => {
    const line = text.slice(0, offset).split('\n').length;
    return fault('ENV_FILE_INVALID', { path, reason: `line ${line} ${problem}` });
  };
  while (offset < text.length) {
    const rest = text.slice(offset);
    const ignored = rest.match(IGNORED_LINE);
    if (ignored !== null) {
      offset += ignored[0].length;
      continue;
    }
    const [prefix, name] = rest.match(NAME) ?? [];
    if (prefix === undefined || name === undefined) throw invalid('is not an assignment');
    if (SHELL_VARIABLE.test(name)) throw invalid(`sets ${name}, which the shell reserves`);
    const read = readValue(rest.slice(prefix.length));
    if (read === null) throw invalid('has an unclosed quote, or text after the closing quote');
    if (Buffer.byteLength(`${name}=${read.value}`) > VARIABLE_BYTES_MAX) {
      throw invalid('is longer than 128 KiB');
    }
    variables.set(name, read.value);
    offset += prefix.length + read.length;
  }
  return variables;
}

/** The value at the start of `text`, and its length up to the next line; null if it is malformed. */
function readValue(text: string): { readonly value: string; readonly length: number } | null {
  if (!/^['"]/.test(text)) {
    const end = text.indexOf('\n');
    return { value: text.slice(0, end).replace(/[ \t]+$/, ''), length: end + 1 };
  }
  const match = text.match(QUOTED_VALUE);
  if (match === null) return null;
  const [whole, singleQuoted, doubleQuoted] = match;
  const value = singleQuoted ?? doubleQuoted.replace(/\\(["\\$`])/g, '$1');
  return { value, length: whole.length };
}
