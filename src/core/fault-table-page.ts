/** Rows of the table of faults that are about the page in the browser; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const pageFaults = {
  PAGE_NOT_SERVED: {
    domain: 'environment',
    exit: 3,
    says: 'cannot serve the web UI on {address} ({reason}); choose another address with --ui-bind',
  },
  PROBES_NOT_SERVED: {
    domain: 'environment',
    exit: 3,
    says: 'cannot answer probes on {address} ({reason}); choose another address with --probe-bind',
  },
  PAGE_NEVER_SERVED: {
    domain: 'user',
    exit: 2,
    says: 'the data directory {dir} has no web UI token because it has never served the web UI; pass the data directory of the node or run with --data, or the cluster key with --key-file',
  },
  PAGE_CERTIFICATE_UNUSABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot use the --ui-cert file ({reason}); pass one PEM file that contains both the certificate and its private key',
  },
  PAGE_REQUEST_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'the web UI received an invalid request ({problem}); reload the page, or check the request parameters',
  },
  PAGE_SAMPLES_OFF: {
    domain: 'user',
    exit: 2,
    says: 'live samples are off because other machines can reach this web UI; restart it with --ui-samples, or run `rainstorm ui` on your own machine',
  },
  PAGE_ONLY_LOOKS: {
    domain: 'user',
    exit: 2,
    says: 'this web UI is read-only; run `rainstorm stop {job}`, or restart the web UI with --ui-actions',
  },
  PAGE_NAME_WRONG: {
    domain: 'user',
    exit: 2,
    says: 'the name does not match this job; type {name} to confirm that you want to stop it',
  },
} as const satisfies Readonly<Record<string, FaultRow>>;
