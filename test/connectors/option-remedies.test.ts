/** An option of another tool in a URL is answered with ours. */
import test from 'ava';
import { remedyForOption } from '../../src/connectors/endpoints/option-remedies.ts';
import { tagged } from '../../src/connectors/endpoints/tag-connectors.ts';
import type { SinkSpec, SourceSpec } from '../../src/job/index.ts';

test('the error for an option of another tool names ours, if this endpoint has it', (t) => {
  const mistakes = [
    [
      'source',
      'kafka://b/t?auto.offset.reset=latest',
      /auto\.offset\.reset is not .*; write start=/,
    ],
    ['source', 'kafka://b/t?group_id=g', /; write group=NAME/],
    ['source', 'kafka://b/t?group.id=g', /group\.id is not a known option; write group=NAME/],
    ['source', 'kafka://b/t?since=1&sep=;', /write start=.*; sep is also unknown: write delim/],
    ['sink', 'sqlite:a.db/t?primaryKey=id', /write keep=last&keyBy=COLUMN/],
    ['sink', 'sqlite:a.db/t?key=id', /write keyBy=COLUMN, and to upsert also keep=last/],
    ['sink', 'sqlite:a.db?table=t', /end the URL with the table/],
    ['sink', 'postgres://u@h/db/t?table=t', /end the URL with the table/],
    ['source', 'postgres://u@h/db/t?ssl-mode=DISABLED', /write sslmode=disable,/],
    ['source', 'sqlite:a.db/t?group.id=g', /group\.id is not a known option; the options are /],
    ['source', 'kafka://b/t?start_time=1', /; did you mean 'start'\?/],
  ] as const;
  for (const [role, file, message] of mistakes) {
    t.throws(() => tagged({ file } as SourceSpec | SinkSpec, role), { message }, file);
  }
});

test('a source without consumer groups is not told to start at a group', (t) => {
  t.regex(remedyForOption('deliver_policy', ['start', 'group']) ?? '', /start=group/);
  t.regex(remedyForOption('deliver_policy', ['start']) ?? '', /^write start=earliest(?!.*group)/);
});
