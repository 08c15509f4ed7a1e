/** How each failure of the contract is provoked in the source and sink functions of a Python file. */
import { existsSync, renameSync, rmSync } from 'node:fs';
import type { Pipeline, Setup, Subject } from './rules.ts';
import { addTo, HUGE_CHARS, readFrom, type Tools } from './tools.ts';

/** `trouble` runs the statement in the file of that name. */
const PRELUDE = `import json, os, rainstorm

def trouble():
    if os.path.exists('trouble'):
        statement = open('trouble').read()
        print(file=open('tries', 'a'), flush=True)
        exec(statement)
`;

const SOURCE = `
def numbers(position=0):
    while True:
        lines = open('in.jsonl').read().split('\\n')[position:-1]
        trouble()
        for line in lines:
            position += 1
            record = json.loads(line)
            yield {**record, 'note': 'x' * ${HUGE_CHARS} * (record['id'] < 0)}, position
        yield None

rainstorm.source(numbers).to('out.jsonl')
rainstorm.run()
`;

const SINK = `
def store(records, number):
    trouble()
    with open('out.jsonl', 'a') as out:
        out.writelines(json.dumps(record) + '\\n' for record in records)

rainstorm.jsonl('in.jsonl', follow=True).to(store)
rainstorm.run()
`;

function jobOf({ place }: Tools, script: string): Pipeline {
  place.write('job.py', PRELUDE + script);
  return { words: ['run', 'job.py'], add: addTo(place), read: readFrom(place) };
}

function troubleRules(script: string): Omit<Subject<Tools>, 'badRecords' | 'hugeRecord'> {
  const running =
    (statement: string, cause: RegExp) =>
    (tools: Tools): Setup<'down'> => {
      const { place } = tools;
      return {
        ...jobOf(tools, script),
        cause,
        begin: () => renameSync(place.write('statement', statement), place.path('trouble')),
        end: () => rmSync(place.path('trouble')),
        tries: () => (existsSync(place.path('tries')) ? place.text('tries').length : 0),
      };
    };
  return {
    down: running("raise ConnectionRefusedError('no server')", /no server/),
    temporary: running('os._exit(7)', /\b7\b/),
    permanent: running("raise KeyError('token')", /KeyError/),
    throttled: 'a function waits by itself',
    slow: 'a call has no time limit',
  };
}

export const pythonSource: Subject<Tools> = {
  ...troubleRules(SOURCE),
  badRecords: 'a generator yields decoded records',
  hugeRecord: (tools) => jobOf(tools, SOURCE),
};

export const pythonSink: Subject<Tools> = {
  ...troubleRules(SINK),
  badRecords: 'python.job.ts has a function that rejects a record',
  hugeRecord: 'a result is never longer than a record',
};
