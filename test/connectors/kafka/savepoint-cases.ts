/** Restoring a changing query onto a topic, which cannot be rebuilt. */
import { appendFileSync } from 'node:fs';
import { dropFingerprints } from '../../e2e/helpers/earlier-savepoint.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { follow, untilRead } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const RUN = ['run', 'q.sql', '--follow'];
const RESTORE = [...RUN, '--from', 'saved'];

for (const release of ['this', 'an earlier']) {
  kafkaTest(
    `a savepoint of ${release} release continues only its unchanged topic`,
    async (t, kafka) => {
      const { client, place, url } = kafka;
      const topic = `saved-by-${release.replace(' ', '-')}`;
      for (const name of [topic, `${topic}-new`]) await client.create(name, 2);
      const write = (to: string) =>
        place.write(
          'q.sql',
          `COPY (SELECT k, sum(n) AS n FROM 'in.csv' GROUP BY 1) TO '${url(to)}'`,
        );
      const refusal = async () =>
        oneLine((await follow(t, place, RESTORE).ended).stderr).replace(/\s+/g, ' ');
      place.write('in.csv', 'k,n\na,1\nb,2\n');
      write(topic);
      const first = follow(t, place, RUN);
      await untilRead(() => client.consume(topic), 2);
      await place.done(t, ['savepoint', 'q', 'saved', '--stop']);
      await first.ended;
      if (release !== 'this') await dropFingerprints(place.path('saved'));
      write(`${topic}-new`);
      t.regex(await refusal(), /lacks the rows.*--keep-state/);
      write(topic);
      appendFileSync(place.path('in.csv'), 'a,1\n');
      const second = follow(t, place, [...RESTORE, '--data', 'elsewhere']);
      await untilRead(() => client.consume(topic), 3);
      await second.suspend();
      t.regex(await refusal(), /has changed since.*--keep-state/);
    },
  );
}
