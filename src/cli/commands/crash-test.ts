/** `rainstorm crash-test`. */
import type { Command } from '../command.ts';

export const crashTestCommand: Command = {
  usage: 'crash-test JOB.py [FILE...]',
  summary: 'check that kills and task counts do not change the results of a job',
  help: `Runs a Python or SQL file with 1, 2 and 4 tasks, each time undisturbed and with SIGKILL for its Python
processes and for the engine, and compares the results. If they differ, it names the first step that
differs and the likely cause, and exits with 1. All sinks are replaced by temporary files, but side
effects inside steps are repeated. See \`rainstorm help debugging\`.

  rainstorm crash-test revenue.py orders.csv`,
  flags: [
    'tasks',
    'source',
    'args',
    'env',
    'types',
    'schema',
    'key',
    'changes',
    'timeZone',
    'param',
    'json',
  ],
  optionTexts: {
    tasks: { form: '--tasks N', says: 'compare 1 task with N tasks, instead of with 2 and 4' },
  },
  words: [1, Number.POSITIVE_INFINITY],
  run: async (line, io) => (await import('../crash-test/crash-test.ts')).crashTest(line, io),
};
