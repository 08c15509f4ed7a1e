/** The kinds of fields that the schemas of a job are made of. */
import * as z from 'zod';

const KEY_FIELDS_MAX = 16;
const FIELD_NAME_LENGTH_MAX = 1024;
/** More than any table has; a record with as many fields still fits a line. */
export const COLUMNS_MAX = 16_384;

/** `schema` with its purpose and what it allows (S1 of `job-schema.ts`); must be the last step of a field. */
export function field<T extends z.ZodType>(schema: T, title: string, description: string): T {
  return schema.meta({ title, description });
}

export const nulFree = (text: string): boolean => !text.includes('\0');

export function flag(otherwise: boolean, title: string): z.ZodDefault<z.ZodBoolean> {
  return field(z.boolean().default(otherwise), title, `true or false (default ${otherwise})`);
}

export function count(max: number, title: string): z.ZodDefault<z.ZodNumber> {
  const schema = z.number().int().min(1).max(max).default(1);
  return field(schema, title, `an integer from 1 to ${max} (default 1)`);
}

export function oneOf<const T extends readonly [string, ...string[]]>(values: T, title: string) {
  return field(z.enum(values), title, `one of ${values.join(', ')}`);
}

export const fieldName = z
  .string()
  .min(1)
  .max(FIELD_NAME_LENGTH_MAX)
  .refine((name) => nulFree(name) && !name.includes('\n'));
export const fieldRef = field(
  z.union([z.number().int().min(0).max(COLUMNS_MAX), fieldName]),
  'A field of the record',
  'a zero-based column number, or a field name such as country or geo.country',
);
/** One field stands for a list of one. */
export const keyBy = z
  .union([fieldRef.transform((single) => [single]), z.array(fieldRef).max(KEY_FIELDS_MAX)])
  .default([]);

export const NAME_FORM = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
export const NAME_MAX = 64;

export const NAME_RULE =
  '1 to 64 letters, digits, dots, underscores or hyphens, starting with a letter or digit';

export const name = z.string().regex(NAME_FORM);

/** Tuples a second; more than any machine reads, small enough for exact arithmetic. */
export const RATE_MAX = 1e9;
export const rate = field(
  z.number().min(0).max(RATE_MAX).default(0),
  'Rate limit in records per second',
  'a number from 0 to 1000000000 (0 = unlimited)',
);
