/** The search of `rainstorm help WORD`. */
import test from 'ava';
import { searchManual } from '../../src/manual/search.ts';
import { OPERATOR_QUESTIONS } from './operator-questions.ts';

test("a question in an operator's words has its answer among the first three results", (t) => {
  for (const [question, heading] of Object.entries(OPERATOR_QUESTIONS)) {
    const headings = searchManual(question)?.match(/(?<=^## ).*(?= \(`rainstorm help)/gm) ?? [];
    t.true(headings.slice(0, 3).includes(heading), `${question}: ${headings.join(' | ')}`);
  }
});
