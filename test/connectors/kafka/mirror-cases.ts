/** A small run of `npm run soak -- mirror`. */
import { rainstormCommand } from '../../helpers/processes.ts';
import { MirrorTrial } from '../postgres/mirror-trial.ts';
import { PostgresServer, postgresMissing } from '../postgres/server.ts';
import { kafkaTest } from './shared-broker.ts';

kafkaTest(
  'a topic mirrors a table through kills, a truncation and a new column',
  async (t, kafka) => {
    const server = new PostgresServer();
    t.teardown(() => server.remove());
    await server.start();
    const program = { command: rainstormCommand(), env: {} };
    const folder = kafka.place.dir;
    const trial = new MirrorTrial({ name: 'mirrored', server, kafka, program, folder, seed: 1 });
    const schedule = { kills: 2, changeMsMax: 100, readPauseMs: 500 };
    await t.notThrowsAsync(trial.run({ ...schedule, lastEvents: ['addColumn'] }));
  },
  postgresMissing,
);
