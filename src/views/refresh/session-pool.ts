/** Reuses sessions. A session in the pool has no open transaction. */
import type { Session } from '../session.ts';

export class SessionPool {
  readonly #connect: () => Promise<Session>;
  readonly #open = new Set<Session>();
  /** The sessions that have the database's present settings. */
  #current = new WeakSet<Session>();
  #idle: Session[] = [];
  #isClosed = false;

  constructor(connect: () => Promise<Session>) {
    this.#connect = connect;
  }

  async take(): Promise<Session> {
    for (const session of this.#open) if (session.isLost) this.#open.delete(session);
    this.#idle = this.#idle.filter((session) => !session.isLost);
    const idle = this.#idle.pop();
    if (idle !== undefined) return idle;
    const current = this.#current;
    const session = await this.#connect();
    this.#open.add(session);
    current.add(session);
    if (this.#isClosed) session.close();
    return session;
  }

  give(session: Session): void {
    if (this.#current.has(session)) this.#idle.push(session);
    else session.close();
  }

  /** Ends the session's transaction, if necessary by closing the session, and takes it back. */
  async rollBack(session: Session): Promise<void> {
    await session.query('ROLLBACK').catch(() => session.close());
    this.give(session);
  }

  /** `work` must leave no transaction open. */
  async use<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const session = await this.take();
    return work(session).finally(() => this.give(session));
  }

  /** Stops reusing the present sessions, because only a new one gets changed default settings. */
  renew(): void {
    for (const session of this.#idle) session.close();
    this.#current = new WeakSet();
  }

  close(): void {
    this.#isClosed = true;
    for (const session of this.#open) session.close();
  }
}
