import test from 'ava';
import {
  plainTerminal,
  renderError,
  renderObstacle,
  terminalOf,
} from '../../../src/cli/format/index.ts';
import {
  combinedFault,
  Fault,
  type FaultCode,
  fault,
  faultTable,
} from '../../../src/core/index.ts';
import { oneLine } from '../../helpers/one-line.ts';

const PIPE = { terminal: plainTerminal, env: {}, argv: [] };

function linesOf(error: Fault, argv: readonly string[] = []): string[] {
  return renderError(error, { ...PIPE, argv }).split('\n');
}

test('an error is a headline with its code, a place and a remedy', (t) => {
  const error = new Fault('SOURCE_MISSING', { source: 'a.csv', position: ' (app.sql:2:11)' });
  t.deepEqual(linesOf(error), [
    'rainstorm: the source a.csv does not exist [SOURCE_MISSING]',
    '  at:   app.sql:2:11',
    '  hint: check the path, or write hydfs:NAME for a file in HyDFS',
    '  more: rainstorm help SOURCE_MISSING',
  ]);
});

test('a semicolon, a line break or a placeholder in a name divides nothing', (t) => {
  const error = fault('JOB_FILE_UNREADABLE', { path: 'a; use {also}\nb', reason: 'x; try y' });
  t.deepEqual(linesOf(error).slice(0, -1), [
    'rainstorm: the job file a; use {also}\\nb cannot be read (x; try y) [JOB_FILE_UNREADABLE]',
    '  hint: check the path',
  ]);
});

test('a remedy keeps a command with a semicolon on one line', (t) => {
  const error = fault('KEY_FILE_EXPOSED', { path: 'k', reason: 'mode 644', user: 'app' });
  t.regex(linesOf(error)[1], /`chown app k; chmod 600 k`$/);
});

test("the reason of a failed job is divided at its remedy, and not in the user's text", (t) => {
  const problems = [
    "the job's value 'it's; use b' is wrong",
    'the value "a\\"; use b" is wrong',
    'it raised (Error: busy (twice); try later)',
    "cannot convert 'St. Louis'",
    'cannot read /data/a; copy of a.csv',
  ];
  for (const problem of problems) {
    const reason = `${problem}; fix it\nLINE 1: select 1; select 2`;
    const lines = linesOf(fault('JOB_FAILED', { name: 'q', reason }), ['a; copy of a.csv']);
    t.deepEqual(lines.slice(0, -1), [
      `rainstorm: the job q failed: ${problem} [JOB_FAILED]`,
      '  hint: fix it',
      'LINE 1: select 1; select 2',
    ]);
  }
});

const EXCERPT = '\n\nLINE 1: FROM t; -- A. B\n             ^';
const LAYOUTS: Record<string, [Fault, string]> = {
  'a refused query': [
    fault('GRAPH_UNSUPPORTED', { name: 'q', problem: `no t! Try "u"?${EXCERPT} q.sql:1:6\nA; b` }),
    `cannot run the job q: no t! [GRAPH_UNSUPPORTED]\n  at:   q.sql:1:6\n  hint: Try "u"?${EXCERPT}\nA; b`,
  ],
  'a hint that is a fact': [
    fault('CONNECTOR_FAILED', { url: 'u', problem: 'St. Louis is no key; the keys are a, b' }),
    'cannot use u: St. Louis is no key [CONNECTOR_FAILED]\n  hint: the keys are a, b',
  ],
  'one mistake in a job file': [
    fault('JOB_FILE_INVALID', { path: 'j', problems: 'j:2:1: no sink; add one' }),
    'the job file j is invalid: no sink [JOB_FILE_INVALID]\n  at:   j:2:1\n  hint: add one',
  ],
  'an exception in a script': [
    fault('OPERATOR_START_FAILED', {
      operator: 'a.py',
      how: 'exited with 1',
      trace: '\n  |   File "/x/a.py", line 3, in f\n  |   File "/lib/data.py", line 9, in g',
    }),
    'the operator a.py exited with 1 before it read any input [OPERATOR_START_FAILED]\n  at:   a.py:3',
  ],
};

for (const [title, [error, layout]] of Object.entries(LAYOUTS)) {
  test(`the layout of ${title} has the place and the hints below the headline`, (t) => {
    const expected = `rainstorm: ${layout}`.split('\n');
    t.deepEqual(linesOf(error).slice(0, expected.length), expected);
    t.is(oneLine(renderError(error, PIPE)), `rainstorm: ${error.message}`);
  });
}

test('the exception that kept a script from starting is the headline, and the traceback follows', (t) => {
  const trace = [
    '  |   File "/x/a.py", line 1, in <module>',
    "  | KeyError: 'first'",
    '  | During handling of the above exception, another exception occurred:',
    '  |   File "/x/a.py", line 3, in <module>',
    '  |     orders.timed(lateness=1)',
    '  | TypeError: timed() has no option lateness=; write late=',
  ];
  const failed = (how: string) =>
    fault('OPERATOR_START_FAILED', { operator: 'a.py', how, trace: `\n${trace.join('\n')}` });
  t.deepEqual(linesOf(failed('exited with 1')).slice(0, -1), [
    'rainstorm: a.py did not start: TypeError: timed() has no option lateness= [OPERATOR_START_FAILED]',
    '  at:   a.py:3',
    '  hint: write late=',
    ...trace.slice(0, -1),
    '  | TypeError: timed() has no option lateness=',
  ]);
  t.regex(linesOf(failed('was killed'))[0], /a\.py was killed before it read any input/);
});

test('several mistakes in a job file each have their place and their hint', (t) => {
  const error = fault('JOB_FILE_INVALID', { path: 'j', problems: '\nj:1:1: a; b\nj:2:1: c' });
  t.deepEqual(linesOf(error).slice(1, -1), ['j:1:1: a', '  hint: b', 'j:2:1: c']);
});

test('an obstacle of a dry run and the error of a host have the same layout', (t) => {
  const error = new Fault('DESTINATION_IS_SOURCE', { file: 'a', position: ' (q.sql:1:6)' });
  const headline = 'a is both an input and the output file [DESTINATION_IS_SOURCE]';
  t.deepEqual(renderObstacle(error).split('\n'), [
    `  - ${headline}`,
    '      at:   q.sql:1:6',
    '      hint: choose another output file',
  ]);
  t.is(renderError(error, PIPE, 'vm1').split('\n')[0], `vm1: ${headline}`);
  t.is(oneLine(renderObstacle(error)), `  - ${error.message}`);
  t.is(oneLine(renderError(error, PIPE, 'vm1')), `vm1: ${error.message}`);
});

test('each of several errors has its own remedy', (t) => {
  const errors = ['a', 'b'].map((file) => fault('DESTINATION_IS_SOURCE', { file }));
  t.deepEqual(linesOf(combinedFault(errors)).slice(1, -1), [
    '  hint: choose another output file',
    'also, b is both an input and the output file',
    '  hint: choose another output file',
  ]);
});

test('the layout of every code has all the words of its plain message', (t) => {
  const plain = { ...PIPE, env: { RAINSTORM_ERROR_FORMAT: 'plain' } };
  for (const [code, { says }] of Object.entries(faultTable)) {
    const values = [...says.matchAll(/\{(\w+)\}/g)].map(([, name]) => [name, `${name}; use it`]);
    const error = new Fault(code as FaultCode, Object.fromEntries(values));
    t.is(renderError(error, plain), `rainstorm: ${error.message}`);
    t.is(oneLine(renderError(error, PIPE)), `rainstorm: ${error.message}`);
  }
});

test("a terminal gets colours, but not from the user's text", (t) => {
  const terminal = terminalOf({ write: () => true, isTTY: true }, {});
  const text = renderError(fault('JOB_UNKNOWN', { job: '\u001b[2J' }), { ...PIPE, terminal });
  t.true(text.includes(terminal.style.bold('there is no job \\u001b[2J')));
});
