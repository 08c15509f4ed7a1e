/** Text, patterns, formatting and jsonb against a real PostgreSQL. */
import { testSignatures } from './signature-tests.ts';

testSignatures('text');
