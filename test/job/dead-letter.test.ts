import test from 'ava';
import {
  causeLines,
  causeOf,
  type DeadLetterLine,
  inputOf,
  madeBeside,
  madeOfSeveral,
  readableTrace,
  readDeadLetters,
  traceLines,
} from '../../src/job/index.ts';

const letter: DeadLetterLine = {
  id: 'in.txt:4',
  stage: 'parse',
  task: 0,
  reason: 'exited with 1',
  key: 'in.txt:4',
  value: 'fünf\n',
  trace: '',
};
const trace = `Traceback (most recent call last):
  File "/jobs/parse.py", line 7, in <module>
    print(amount(value))
          ^^^^^^^^^^^^^
  File "/usr/lib/python3.11/json/decoder.py", line 355, in raw_decode
    raise JSONDecodeError("Expecting value", s, err.value) from None
json.decoder.JSONDecodeError: Expecting value: line 1
`;

test('the letters of a file are read whole, wherever its pieces are cut', async (t) => {
  const letters = [letter, { ...letter, value: 'x'.repeat(50) }, { ...letter, task: 2 }];
  const bytes = Buffer.from(letters.map((each) => `${JSON.stringify(each)}\n`).join(''));
  for (const size of [1, 7, 64, 1000]) {
    const found: DeadLetterLine[] = [];
    const pieces = async function* (): AsyncGenerator<Uint8Array> {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
    };
    for await (const each of readDeadLetters(pieces())) found.push(each);
    t.deepEqual(found, letters);
  }
});

test('a trace is shown with the frames of the script and without those of libraries', (t) => {
  t.deepEqual(traceLines({ ...letter, trace }), [
    'Traceback (most recent call last):',
    '  File "/jobs/parse.py", line 7, in <module>',
    '    print(amount(value))',
    '          ^^^^^^^^^^^^^',
    'json.decoder.JSONDecodeError: Expecting value: line 1',
  ]);
  const library = trace.replace('/jobs/', '/usr/lib/python3/dist-packages/');
  t.is(traceLines({ ...letter, trace: library }).length, 7, 'all of it, if there is nothing else');
});

test('the cause is the last line that the operator wrote, or what became of it', (t) => {
  t.is(causeOf({ ...letter, trace }), 'json.decoder.JSONDecodeError: Expecting value: line 1');
  t.is(causeOf(letter), 'the operator exited with 1');
  t.deepEqual(causeLines(letter), ['the operator exited with 1']);
  const said = "ValueError: no float: '1,5'";
  const known = { ...letter, trace: `Traceback\n${said}\n`, reason: `raised ${said} (try '1.5')` };
  t.is(causeOf(known), `${said} (try '1.5')`, 'with the remedy that the Python package knows');
  t.deepEqual(traceLines(known), ['Traceback', `${said} (try '1.5')`]);
});

const frames =
  'Traceback (most recent call last):\n  File "/jobs/fares.py", line 3, in fare\n    check()\n';
const group = `  + Exception Group Traceback (most recent call last):
  |   File "/jobs/fares.py", line 3, in fare
  |     check()
  | ExceptionGroup: bad fare (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File "/jobs/fares.py", line 9, in check
    | KeyError: 'zone'
    +------------------------------------
`;

test('an exception of several lines is listed by its type and first line', (t) => {
  const cause = 'ValueError: bad fare';
  const handled = `${frames}KeyError: 1\n\nDuring handling of the above exception, another exception occurred:\n\n`;
  for (const text of [`${cause}\nzone\n  see the docs`, 'ValueError: \n\n  bad fare\nzone']) {
    for (const reason of ['exited with 1', `raised ${text}`]) {
      for (const before of ['', handled]) {
        t.is(causeOf({ reason, trace: `${before}${frames}${text}\na note\n` }), cause);
      }
    }
    t.is(causeOf({ reason: `raised ${text}`, trace: '' }), `the operator raised ${cause}`);
  }
  t.is(
    causeOf({ ...letter, trace: handled + group }),
    'ExceptionGroup: bad fare (1 sub-exception)',
  );
  const qualified = {
    reason: 'raised Invalid: no\nzone',
    trace: `${frames}fares.Invalid: no\nzone`,
  };
  t.is(causeOf(qualified), 'fares.Invalid: no');
  const hung = { reason: 'did not respond within 2 s', trace: `${frames}${cause}\nretrying\n` };
  t.is(causeOf(hung), 'retrying');
});

test('a long message does not push the type of its exception out of the summary', (t) => {
  const lines = traceLines({ ...letter, trace: `${frames}ValueError: bad${'\nzone'.repeat(30)}` });
  t.deepEqual(lines.slice(2, 5), ['    check()', 'ValueError: bad', 'zone']);
  t.is(lines.at(-1), '...');
});

test('an input is named by its line as people count, and by what it says', (t) => {
  t.is(inputOf(letter, { sources: [], stages: [] }), 'line 5 of in.txt: "fünf\\n"');
  t.is(
    inputOf({ ...letter, id: 'a:b:0-2-1' }, { sources: [], stages: [] }),
    'a record derived from line 1 of a:b: "fünf\\n"',
  );
  const sources = [{ file: 'in.txt', format: 'csv' }] as const;
  t.is(inputOf(letter, { sources, stages: [] }), 'record 5 of in.txt: "fünf\\n"');
  const titled = [{ file: 'in.txt', format: 'lines', skip: 2 }] as const;
  t.is(
    inputOf(letter, { sources: titled, stages: [] }),
    'line 7 of in.txt: "fünf\\n"',
    'below a title of two lines',
  );
  const folders = ['a', 'b'].map((file) => ({ file, format: 'csv' }) as const);
  for (const several of [folders, [...folders, { file: 'c', format: 'lines' } as const]])
    t.is(inputOf(letter, { sources: several, stages: [] }), 'record 5 of in.txt: "fünf\\n"');
  t.is(inputOf({ ...letter, id: 'strange' }, { sources: [], stages: [] }), 'strange: "fünf\\n"');
});

test('behind a stream an input is the result of a stage, since no line of a source is known', (t) => {
  const stage = (name: string, protocol: 'lines' | 'batch') => ({ name, protocol, from: [] });
  const inputIn = (...stages: ReturnType<typeof stage>[]): string =>
    inputOf(letter, { sources: [], stages: [...stages, stage('parse', 'batch')] });
  t.is(inputIn(), 'line 5 of in.txt: "fünf\\n"');
  t.is(inputIn(stage('even', 'lines')), 'line 5 of in.txt: "fünf\\n"');
  t.is(inputIn(stage('even', 'batch')), 'a result of even: "fünf\\n"');
  t.is(inputIn(stage('even', 'batch'), stage('odd', 'lines')), 'a result of odd: "fünf\\n"');
});

test('the stored markers of a trace are translated for the user', (t) => {
  t.is(
    readableTrace(`${madeOfSeveral('7')}KeyError`),
    'failed on a value derived from several records: 7\nKeyError',
  );
  t.is(
    readableTrace(madeBeside('7')),
    'failed on one result of this record (its other results were kept): 7\n',
  );
  t.is(readableTrace('KeyError'), 'KeyError');
});
