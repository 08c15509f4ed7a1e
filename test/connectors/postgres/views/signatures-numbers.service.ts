/** Arithmetic and numeric casts against a real PostgreSQL. */
import { testSignatures } from './signature-tests.ts';

testSignatures('numbers');
