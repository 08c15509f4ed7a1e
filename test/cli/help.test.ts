import test from 'ava';
import { commands } from '../../src/cli/commands.ts';
import { helpText } from '../../src/cli/help.ts';
import { options } from '../../src/cli/options.ts';

function rowsWith(label: string, text: string): number {
  return text.split('\n').filter((line) => `${line}  `.startsWith(`  ${label}  `)).length;
}

test('the overview has each command in one group, and begins with the everyday ones', (t) => {
  const text = helpText(commands);
  for (const { usage } of Object.values(commands)) t.is(rowsWith(usage, text), 1, usage);
  t.regex(text, /<command>\n\nEveryday commands\n {2}run /);
});

test('the help of a command lists each of its options once, within 80 columns', (t) => {
  for (const [name, { flags, optionTexts }] of Object.entries(commands)) {
    const [, text] = helpText(commands, name.split(' ')).split('\nOptions\n');
    for (const flag of flags) {
      const { form } = optionTexts?.[flag] ?? options[flag];
      t.is(rowsWith(form, text), 1, `${name} ${form}`);
    }
    t.notRegex(text, /.{81}/);
  }
});

test('everyday options come first, and a lone option gets no group', (t) => {
  t.regex(helpText(commands, ['run']), /\nOptions\n {2}-o, .*\n\nRead input\n {2}--source/s);
  t.notRegex(helpText(commands, ['verify']), /Read input/);
});
