/** Asks the server that the page came from. Paths are relative, because a proxy may serve it under a prefix. */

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

  constructor(token: string) {
    this.#token = token;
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
    const answer = await fetch(path, { ...init, headers });
    if (answer.ok) return answer;
    // A proxy answers with a page of its own while the server is down.
    const isOurs = answer.headers.get('Content-Type') === 'application/json';
    if (!isOurs) throw new Error(`No response (HTTP ${answer.status})`);
    const { problem } = await answer.json();
    throw new Refused(answer.status, problem);
  }
}

function withQuery(path: string, given: Given): string {
  const texts = Object.entries(given).map(([name, value]) => [name, String(value)]);
  return `${path}?${new URLSearchParams(texts)}`;
}
