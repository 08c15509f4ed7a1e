/** Asks the server that the page came from. Paths are relative, because a proxy may serve it under a prefix. */
import { OWN_HEADER } from '../own-header.ts';

export class Refused extends Error {
  readonly status: number;

  constructor(status: number, problem: string) {
    super(problem);
    this.status = status;
  }
}

type Given = Readonly<Record<string, string | number>>;

export class Api {
  readonly #token: string;
  readonly #base: URL;

  /** @param address that of the page, whose prefix may lack the final slash */
  constructor(token: string, address: string) {
    this.#token = token;
    this.#base = new URL(address);
    if (!this.#base.pathname.endsWith('/')) this.#base.pathname += '/';
  }

  async get<T>(path: string, given: Given = {}, signal: AbortSignal | null = null): Promise<T> {
    return (await this.#ask(withQuery(path, given), { signal })).json();
  }

  async text(path: string, given: Given): Promise<string> {
    return (await this.#ask(withQuery(path, given))).text();
  }

  async post<T>(path: string, given: Given): Promise<T> {
    const headers = { 'Content-Type': 'application/json' };
    const answer = await this.#ask(path, { method: 'POST', headers, body: JSON.stringify(given) });
    return answer.json();
  }

  async #ask(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = { ...init.headers, Authorization: `Bearer ${this.#token}` };
    const answer = await fetch(new URL(path, this.#base), { ...init, headers });
    // While the server is down, a proxy may answer with any status and any content.
    if (!answer.headers.has(OWN_HEADER)) throw new Error(`No response (HTTP ${answer.status})`);
    if (answer.ok) return answer;
    const { problem } = await answer.json();
    throw new Refused(answer.status, problem || `The request failed (HTTP ${answer.status})`);
  }
}

function withQuery(path: string, given: Given): string {
  const texts = Object.entries(given).map(([name, value]) => [name, String(value)]);
  return `${path}?${new URLSearchParams(texts)}`;
}
