/**
 * Lets a test process collect its garbage rarely. A full collection marks all of `src`, and by default V8 starts one
 * whenever buffers have grown by 64 MiB. It is imported last, for the same reason as late-optimization.mjs.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--external-memory-accounted-in-global-limit');
setFlagsFromString('--heap-growing-percent=300');
