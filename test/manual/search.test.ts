/** The search of `rainstorm help WORD`. */
import test from 'ava';
import { suggest } from '../../src/job/index.ts';
import { searchedPages, searchManual } from '../../src/manual/index.ts';
import { SearchIndex } from '../../src/manual/search/ranking.ts';
import { stemmed, stemOf } from '../../src/manual/search/stems.ts';
import { SYNONYMS } from '../../src/manual/search/synonyms.ts';
import { firstHeadings, OPERATOR_QUESTIONS } from './operator-questions.ts';

function headingsIn(markdown: string, query: string): string[] {
  const index = new SearchIndex([{ topic: 'page', kind: 'guide', markdown }], suggest);
  return index.find(query).matches.map(({ section }) => section.heading);
}

test('a question in everyday words has its answer among the first three results', (t) => {
  for (const [question, heading] of Object.entries(OPERATOR_QUESTIONS)) {
    const headings = firstHeadings(question);
    t.true(headings.includes(heading), `${question}: ${headings.join(' | ')}`);
  }
});

test('the forms of a word share a stem, which no other word has', (t) => {
  const words = [
    ['retry', 'retries', 'retried', 'retrying'],
    ['delete', 'deletes', 'deleted', 'deleting', 'deletion'],
    ['stop', 'stopped', 'stopping'],
    ['die', 'dies', 'died', 'dying'],
    ['lose', 'losing', 'lost', 'loss'],
    ['slow', 'slowly', 'slower', 'slowest'],
    ['process', 'processes', 'processed'],
    ['state', 'states'],
    ['status'],
    ['serve', 'served'],
    ['server', 'servers'],
  ];
  for (const forms of words) t.is(new Set(forms.map(stemOf)).size, 1, forms[0]);
  t.is(new Set(words.flat().map(stemOf)).size, words.length);
});

test('a short section ranks above a long one that mentions the word as often', (t) => {
  const markdown = `# Long\n\nA slot. ${'Other words. '.repeat(50)}\n\n# Short\n\nA slot.`;
  t.deepEqual(headingsIn(markdown, 'slot'), ['Short', 'Long']);
});

test('a synonym is found, after the word that was typed', (t) => {
  const markdown = '# One\n\nThe web UI.\n\n# Two\n\nThe dashboard.\n\n# Three\n\nThe web.';
  t.deepEqual(headingsIn(markdown, 'dashboards'), ['Two', 'One']);
});

test('every synonym leads to a term that the manual has', (t) => {
  const index = new SearchIndex(searchedPages(), suggest);
  const terms = SYNONYMS.flatMap(([, list]) => list.split(', '));
  const absent = terms.filter((term) => !index.has(stemmed(term)));
  t.deepEqual(absent, []);
});

test('a typo is corrected in a question, but alone it is left to the suggestions of the command', (t) => {
  t.true(firstHeadings('kafka retnetion').includes('Mind the retention'));
  t.is(searchManual('retnetion'), null);
});
