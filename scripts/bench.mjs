/** `npm run bench -- [NAME...]` runs the benchmarks that the README and the comparison quote, by default all of them. */
import { packageIfOutdated } from './lib/packaged.mjs';
import { Complaint, setUp, withComplaints } from './lib/setup.mjs';
import { runStep } from './lib/steps.mjs';

const EXECUTABLE = 'bin/rainstorm';
const TOOLS = 'test/servers/lake-tools.sh';
const NEXMARK = `dist/sql-peers/bin/python bench/sql-peers/nexmark.py ${EXECUTABLE}`;

/** The commands of each benchmark, by its section in bench/README.md. */
const BENCHMARKS = {
  peers: {
    install: 'sh bench/peers/install.sh',
    measure: 'node bench/peers/compare.ts logs events orders',
  },
  kafka: {
    install: 'sh bench/kafka/install.sh',
    measure: 'node bench/kafka/compare.ts throughput',
  },
  sql: {
    install: `${TOOLS} install`,
    measure: `${TOOLS} run bench/sql.py ${EXECUTABLE} csv jsonl parquet`,
  },
  'sql-parquet': {
    install: `${TOOLS} install`,
    measure: `${TOOLS} run bench/sql_parquet.py ${EXECUTABLE}`,
  },
  'sql-peers': {
    install: 'sh bench/sql-peers/install.sh',
    measure: [
      `${NEXMARK} q1 q4 q5 q7 q8 --rounds 3`,
      `${NEXMARK} q0 q2 q3 q9 q11 q13 q15 q17 q18 q19 q20 --rounds 3 --events 2000000`,
    ],
  },
  latency: { measure: 'node bench/latency.ts --rounds 5' },
  recovery: { measure: 'node bench/recovery.ts' },
};

await withComplaints(async () => {
  const names = chosenNames(process.argv.slice(2));
  await setUp();
  await packageIfOutdated();
  // A missing tool should show at once, not after half an hour.
  for (const line of new Set(names.flatMap((name) => BENCHMARKS[name].install ?? []))) {
    const code = await runLine(line);
    if (code !== 0) return code;
  }
  const failed = new Set();
  for (const name of names) {
    console.log(`\n## ${name}`);
    for (const line of [BENCHMARKS[name].measure].flat()) {
      if ((await runLine(line)) !== 0) failed.add(name);
    }
  }
  if (failed.size === 0) return 0;
  console.error(`these benchmarks failed: ${[...failed].join(', ')}`);
  return 1;
});

/** @throws Complaint for an unknown name */
function chosenNames(args) {
  const all = Object.keys(BENCHMARKS);
  const unknown = args.find((name) => !all.includes(name));
  if (unknown === undefined) return args.length > 0 ? args : all;
  throw new Complaint(`there is no benchmark named ${unknown}; choose from ${all.join(', ')}`);
}

function runLine(line) {
  console.log(`$ ${line}`);
  return runStep({ command: line.split(' '), env: { RAINSTORM_BIN: EXECUTABLE } });
}
