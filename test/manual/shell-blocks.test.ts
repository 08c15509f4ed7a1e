/** No test can run the `sh` blocks of the README and the manual, so each of their commands is checked here. */
import assert from 'node:assert/strict';
import test from 'ava';
import { parse } from 'shell-quote';
import { readCommandLine } from '../../src/cli/command-line.ts';
import { commands } from '../../src/cli/commands.ts';
import { commandOf } from '../../src/cli/index.ts';
import { proxyFor } from '../../src/connectors/external/proxy-settings.ts';
import { parsePositional } from '../../src/job/index.ts';
import { parseBlocks, readPage } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { readSource } from '../helpers/tidy/source.ts';
import { CREATED_TOPIC, pages, readme } from './pages.ts';

const manifest = JSON.parse(readSource(projectRoot, 'package.json').text);
const ASSIGNMENT = /^[A-Z_]+=/;
const NPM_SCRIPT = /^npm (?:run )?(\S+)/;
const WHEEL_VERSION = /^pip install \S*\/rainstorm-([\d.]+)-\S+\.whl$/;
const UNIT_NAME = /^sudo (?:cp|systemctl enable --now) (\w+)/;
const PROXY_SETTING = /^export (\w+_PROXY)=(\S+)$/gm;
/** These commands of other programs are not checked. */
const UNCHECKED = [
  'npm install -g .',
  'python3 -m venv .venv && . .venv/bin/activate',
  'python3 -m pip install pyspark',
  'pip install duckdb==2.0.1',
  `export RAINSTORM_DUCKDB=$(python3 -c 'import _duckdb; print(_duckdb.__file__)')`,
  'pip uninstall rainstorm',
  'rm -r .rainstorm ~/.cache/rainstorm',
];

/** The commands of a page's `sh` blocks, each on one line and without its comment. */
function commandsOf(page: string): string[] {
  return parseBlocks(page).flatMap((block) => {
    if (block.kind !== 'code' || block.language !== 'sh') return [];
    return block.text
      .replaceAll('\\\n', '')
      .replace(/ +# .*/g, '')
      .trim()
      .split('\n');
  });
}

function checkRainstormCommand(line: string): void {
  const tokens = parse(line);
  const words = tokens.filter((token) => typeof token === 'string');
  assert.equal(words.length, tokens.length, 'the shell would interpret an unquoted character');
  const [program, ...args] = words.slice(words.findIndex((word) => !ASSIGNMENT.test(word)));
  assert.equal(program, 'rainstorm', 'there is no check for this command');
  const parsed = readCommandLine(args, Object.keys(commands));
  if (parsed.positional) parsePositional(parsed.words);
  else commandOf(parsed);
}

/** @throws Error if the command is wrong, or of an unknown kind */
function checkCommand(line: string, page: string): void {
  // `servers.ts` creates the topics, and the proxy settings have their own test below.
  if (UNCHECKED.includes(line) || line.match(CREATED_TOPIC) || line.match(PROXY_SETTING)) return;
  const script = NPM_SCRIPT.exec(line)?.[1];
  const version = WHEEL_VERSION.exec(line)?.[1];
  const unit = UNIT_NAME.exec(line)?.[1];
  if (script !== undefined) assert.ok(script in manifest.scripts, 'there is no such script');
  else if (version !== undefined)
    assert.equal(version, manifest.version, 'the wheel has another version');
  else if (unit !== undefined)
    assert.ok(page.includes(`> ${unit}.service\n`), 'no example writes this unit');
  else checkRainstormCommand(line);
}

test('the commands that the tests cannot run are valid', (t) => {
  for (const { path, text } of [readme, ...pages]) {
    for (const line of commandsOf(text))
      t.notThrows(() => checkCommand(line, text), `${path}: ${line}`);
  }
});

test('a mistake in such a command is found', (t) => {
  const mistakes = {
    'rainstorm sql "FROM t" \\\n  --folow': /unknown option --folow/,
    'TZ=UTC rainstorm stop job --follow': /--follow is not an option/,
    'rainstorm sql FROM t --to kafka://b/t?a=1&b=2': /unquoted character/,
    'rainstorm update  # the job': /an argument is missing/,
    'rainstorm bin/rainstorm 1 1 identity none transform': /N_SRC\) is missing/,
    'npm run pack': /no such script/,
    'pip install ./rainstorm-0.0.1-py3-none-any.whl': /another version/,
    'sudo systemctl enable --now other': /no example writes/,
    'kafka-topics.sh --create orders': /no check/,
  };
  for (const [text, message] of Object.entries(mistakes)) {
    const page = ['```sh', text, '```'].join('\n');
    t.throws(() => checkCommand(commandsOf(page)[0], page), { message }, text);
  }
});

test('the example of proxy settings selects the proxy for outside hosts only', (t) => {
  const settings = [...readPage('connectors').matchAll(PROXY_SETTING)];
  const env = Object.fromEntries(settings.map(([, name, value]) => [name, value]));
  const proxyOf = (url: string) => proxyFor({ url, env }, new URL(url))?.url.host;
  t.is(proxyOf('https://hooks.example.com'), 'proxy.example.com:3128');
  t.is(proxyOf('https://internal.example.com'), undefined);
  t.is(proxyOf('https://10.1.2.3'), undefined);
});
