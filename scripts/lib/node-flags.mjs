/** V8 flags for the processes of tests. None of them changes what a program does. */

/**
 * Most processes end before optimized code has paid for its compilation, so a function has to be hotter than usual
 * before V8 optimizes it.
 */
export const LATE_OPTIMIZATION = [
  '--invocation-count-for-maglev=3000',
  '--invocation-count-for-turbofan=30000',
];

/**
 * For the program under test. Its first full collection comes as late as the executable's (packaging/executable.mjs).
 * It keeps the hash seed of its snapshot, which saves a tenth of a short run. The executable must not, because a random
 * seed protects it from input with colliding keys. Its collector uses one thread, since tests keep all processors busy.
 * V8 accepts compiled code only under the flags that it was compiled with.
 */
export const PROGRAM_FLAGS = [
  ...LATE_OPTIMIZATION,
  '--initial-old-space-size=48',
  '--no-rehash-snapshot',
  '--single-threaded-gc',
];
