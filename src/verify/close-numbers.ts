/** Compares numbers as text, because a double would lose the digits of a `numeric`. */

const NUMBER = /(-?\d+(?:\.\d+)?(?:e[-+]?\d+)?)/;

/**
 * Whether two values, which may be arrays, differ only in numbers that agree to so many digits. These are significant
 * digits, or decimal places for a number below 1.
 */
export function areClose(one: string | null, other: string | null, digits: number): boolean {
  if (one === other) return true;
  if (one === null || other === null) return false;
  const [ours, theirs] = [one.split(NUMBER), other.split(NUMBER)];
  if (ours.length !== theirs.length) return false;
  // Splitting leaves the numbers at the odd places.
  return ours.every((part, i) =>
    i % 2 === 1 ? agree(part, theirs[i], digits) : part === theirs[i],
  );
}

function agree(one: string, other: string, digits: number): boolean {
  const [a, b] = [scaled(one), scaled(other)];
  const places = Math.max(a.places, b.places, 0);
  const [x, y] = [a, b].map((number) => number.units * 10n ** BigInt(places - number.places));
  const size = [abs(x), abs(y), 10n ** BigInt(places)].reduce((most, n) => (n > most ? n : most));
  if (digits === Number.POSITIVE_INFINITY) return x === y;
  return abs(x - y) * 10n ** BigInt(digits) <= size;
}

/** The number is `units / 10 ** places`. */
function scaled(text: string): { readonly units: bigint; readonly places: number } {
  const [mantissa, exponent = '0'] = text.split('e');
  const [whole, fraction = ''] = mantissa.split('.');
  return { units: BigInt(whole + fraction), places: fraction.length - Number(exponent) };
}

function abs(number: bigint): bigint {
  return number < 0n ? -number : number;
}
