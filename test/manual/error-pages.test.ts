import test from 'ava';
import { commands } from '../../src/cli/commands.ts';
import { lookUp } from '../../src/cli/help.ts';
import { faultTable } from '../../src/core/index.ts';
import { errorSections } from '../../src/manual/error-pages.ts';
import { readPage } from '../../src/manual/index.ts';

test('every error code is named in the `Codes:` of one section of errors.md', (t) => {
  const explained = errorSections(readPage('errors')).flatMap(({ codes }) => codes);
  t.deepEqual(explained.sort(), Object.keys(faultTable).sort());
});

test('help CODE prints the message, the remedy, the exit code and the explanation', (t) => {
  const text = lookUp(commands, ['UPDATE_UNSUPPORTED']);
  t.regex(text, /^UPDATE_UNSUPPORTED\n=+\n\nthe job <name> cannot .*\n\n- undo it, or start/);
  t.regex(text, /exits with 2\.\n.*`rainstorm help edit-queries`.*--from-now/s);
  t.notRegex(text, /Codes:|.{81}/);
});
