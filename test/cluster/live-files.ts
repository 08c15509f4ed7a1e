/** The soak of `live-files-trial.ts`: node live-files.ts [ROUNDS [SEED]] */
import { checkLiveFiles } from './live-files-trial.ts';

const [rounds = 12, seed = 1] = process.argv.slice(2).map(Number);
await checkLiveFiles({ rounds, seed, log: console.log });
