/** Runs inside the patched program (`recorder.ts`), and logs what `decide` is given as JSON Lines. */
import { appendFileSync } from 'node:fs';

/** The environment variable that names the log. */
export const LOG_VARIABLE = 'RAINSTORM_TEST_FACTS';

export function logEntry(entry: object): void {
  const path = process.env[LOG_VARIABLE];
  if (path !== undefined) appendFileSync(path, `${toJson(entry)}\n`);
}

export async function logAnswer<T>(question: object, inspecting: Promise<T>): Promise<T> {
  try {
    const facts = await inspecting;
    logEntry({ question, facts });
    return facts;
  } catch (error) {
    logEntry({ question, error });
    throw error;
  }
}

function toJson(entry: object): string {
  return JSON.stringify(entry, (field, value) => {
    if (field === 'env') return {}; // an operator's command has all variables of the machine
    if (value instanceof Map) return { $map: [...value] };
    if (value instanceof Error) return { $fault: value.code, parameters: value.parameters };
    return value;
  });
}
