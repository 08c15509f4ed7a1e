/** Aggregates, window functions and set-returning functions against a real PostgreSQL. */
import { testSignatures } from './signature-tests.ts';

testSignatures('sets');
