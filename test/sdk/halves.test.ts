/** `halves.py` puts each Python test into exactly one half. */
import { execFileSync } from 'node:child_process';
import test from 'ava';
import { PYTHONPATH } from './python-modules.ts';

/** Spelled apart, because the tag in this file's text would announce a long ava test. */
const DECORATOR = ['@', 'long'].join('');
const MODULE = `
import unittest
from halves import long, scaled

class Mixed(unittest.TestCase):
    def test_quick(self):
        print('quick', scaled(1, 9))

    ${DECORATOR}
    def test_slow(self):
        print('method', scaled(1, 9))

${DECORATOR}
class Slow(unittest.TestCase):
    def test_any(self):
        print('class', scaled(1, 9))

unittest.main()
`;

function testsOf(half: string): string[] {
  const env = { ...process.env, PYTHONPATH, RAINSTORM_TEST_HALF: half };
  const output = execFileSync('python3', ['-B', '-c', MODULE], { env, stdio: 'pipe' });
  return output.toString().trim().split('\n');
}

test('each half runs its own Python tests with few seeds', (t) => {
  t.deepEqual(testsOf('short'), ['quick 1']);
  t.deepEqual(testsOf('long'), ['method 1', 'class 1']);
});

test('a whole Python module runs every test with all seeds', (t) => {
  t.deepEqual(testsOf('both'), ['quick 9', 'method 9', 'class 9']);
});
