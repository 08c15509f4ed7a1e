/** The lines of `outcomes.txt` that also run as whole jobs. Lines with the same first four words share their set-up. */

export const SAMPLES = {
  'output files': [
    'sql bounded file finished - run',
    'sql bounded file finished output run',
    'sql bounded file finished query retry',
    'sql bounded file unexported - run',
  ],
  'loaded tables': [
    'py bounded appended finished - run',
    'py bounded appended finished - run --replace-rows',
    'py bounded appended finished query update --overwrite',
    'step bounded table finished step retry',
  ],
  'edited steps': [
    'step followed table suspended step update',
    'step followed table suspended step retry',
  ],
  'jobs whose input is lost or replaced': [
    'sql gone table narrow types run',
    'sql stdin table suspended input run',
    'step stdin stdout suspended step retry',
  ],
  'versions that fail': ['sql followed table taken query run'],
  restores: [
    'sql bounded file begun - run --from --restart',
    'py followed table advanced - run --from --restart',
    'sql followed table saved - run --from',
    'sql followed table saved query run --from',
  ],
};

/** These depend on why a job has ended, or share their set-up with a line that does. */
export const REWORDED_SAMPLES = [
  'sql followed table running query update',
  'sql followed table suspended wide run',
  'sql followed table suspended option run',
  'sql followed table suspended - retry',
  'sql followed stdout fruitless - run',
  'sql followed file saved - run --from',
  'sql followed file narrow - run',
  'sql followed file narrow types run',
];
