/** Encodes a decimal as Avro does: its unscaled value in two's complement, with the highest byte first. */

const DECIMAL = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,4}))?$/i;

export interface DecimalShape {
  readonly precision: number;
  readonly scale: number;
  /** In bytes; by default as few as possible. */
  readonly size?: number | undefined;
}

/** The bytes, or the reason why there are none. */
export function avroDecimal(
  text: string,
  { precision, scale, size }: DecimalShape,
): Buffer | string {
  const [, sign, whole, fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return 'expected a decimal number';
  const shift = scale + Number(exponent) - fraction.length;
  const [digits, factor] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))];
  const magnitude = shift < 0 ? digits / factor : digits * factor;
  const unscaled = sign === '-' ? -magnitude : magnitude;
  const length = size ?? Math.floor(magnitude.toString(2).length / 8) + 1;
  const fits =
    String(magnitude).length <= precision && BigInt.asIntN(8 * length, unscaled) === unscaled;
  if (!fits || (shift < 0 && digits % factor !== 0n)) {
    return `${text} does not fit decimal(${precision},${scale})`;
  }
  const bits = BigInt.asUintN(8 * length, unscaled);
  return Buffer.from(bits.toString(16).padStart(2 * length, '0'), 'hex');
}
