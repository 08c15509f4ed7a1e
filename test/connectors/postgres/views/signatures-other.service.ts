/** Comparisons, times, arrays and any further topic against a real PostgreSQL. */
import { testSignatures } from './signature-tests.ts';

testSignatures('other');
