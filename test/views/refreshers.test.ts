/** Which code a switch warns of. */
import test from 'ava';
import { notesOnRefreshers } from '../../src/views/index.ts';
import type { Code } from '../../src/views/readers/refreshers.ts';

const SWITCHED = ['tally', 'Süd "x"'].map((table) => ({ schema: 'public', table }));
const VIEWS = [
  ...SWITCHED,
  { schema: 'public', table: 'tally_old' },
  { schema: 'other', table: 'tally' },
];

function routine(name: string, text: string, ...triggers: string[]): Code {
  return { title: `function ${name}()`, name, text, triggers };
}

function warningsOf(...code: Code[]): string[] {
  return notesOnRefreshers({ code, views: VIEWS, unreadJobs: null }, SWITCHED);
}

const TEXTS = {
  named: [
    'BEGIN REFRESH MATERIALIZED VIEW tally; END',
    'refresh\n materialized /* all */ view concurrently Public . TALLY with data',
    'REFRESH MATERIALIZED VIEW -- now\n "public"."Süd ""x"""',
    "EXECUTE 'REFRESH MATERIALIZED VIEW tally'",
    'REFRESH MATERIALIZED VIEW tally_old; REFRESH MATERIALIZED VIEW"tally"',
  ],
  computed: [
    "EXECUTE format('REFRESH MATERIALIZED VIEW CONCURRENTLY %I', TG_ARGV[0])",
    "EXECUTE 'REFRESH ' || 'MATERIALIZED VIEW ' || tally_old",
    "EXECUTE 'REFRESH MATERIALIZED VIEW tally_old' || suffix",
    "EXECUTE format('REFRESH MATERIALIZED VIEW public.%I', name)",
    'plpy.execute("REFRESH MATERIALIZED VIEW " + name + "")',
  ],
  none: [
    'REFRESH MATERIALIZED VIEW tally_old',
    'REFRESH MATERIALIZED VIEW CONCURRENTLY other.tally;',
    'SELECT refresh FROM tally',
  ],
};

test('a REFRESH counts unless it spells out the name of another view', (t) => {
  for (const [expected, texts] of Object.entries(TEXTS)) {
    for (const text of texts) {
      const [warning = 'none'] = warningsOf(routine('f', text));
      const kind = warning.replace(/.*it computes.*/, 'computed').replace(/.*switch;.*/, 'named');
      t.is(kind, expected, text);
    }
  }
});

test('a warning names the triggers and jobs that reach a REFRESH through other functions', (t) => {
  const warnings = warningsOf(
    routine('recount', 'REFRESH MATERIALIZED VIEW tally; PERFORM on_vote()'),
    routine('on_vote', 'PERFORM public.Recount ()', 'trigger voted on votes'),
    routine('on_poll', 'PERFORM no_recount(), recount', 'trigger polled on polls'),
    { title: 'pg_cron job 1', name: null, text: 'SELECT "on_vote"()', triggers: [] },
  );
  t.deepEqual(warnings, [
    'the function recount() refreshes tally, so it will fail after the switch, and with it the function on_vote(), the trigger voted on votes, the pg_cron job 1; first remove that REFRESH',
  ]);
});
