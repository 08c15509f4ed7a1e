/**
 * Limits the server's work for a job to a tenth of one connection's time.
 *
 * Work is charged to an account, which may work again once it has repaid that debt. Each second
 * repays 100 ms, in equal parts for all debtors. So beside a view that takes a minute, a view that
 * takes 10 ms waits 200 ms.
 */
export const SERVER_SHARE = 0.1;

export class LoadBudget {
  readonly #debts = new Map<symbol, number>();
  #repaidUntil = 0;

  charge(account: symbol, workMs: number, now: number): void {
    this.#debts.set(account, this.debtOf(account, now) + workMs);
  }

  debtOf(account: symbol, now: number): number {
    this.#repay(now);
    return this.#debts.get(account) ?? 0;
  }

  /** When the account will have no debt, unless more is charged to any. */
  freeAt(account: symbol, now: number): number {
    const own = this.debtOf(account, now);
    let repaidByThen = 0;
    for (const debt of this.#debts.values()) repaidByThen += Math.min(debt, own);
    return now + repaidByThen / SERVER_SHARE;
  }

  #repay(now: number): void {
    let available = (now - this.#repaidUntil) * SERVER_SHARE;
    this.#repaidUntil = now;
    // What a small debt leaves of its part goes to the larger ones.
    const debtors = [...this.#debts].sort(([, a], [, b]) => a - b);
    for (const [i, [account, debt]] of debtors.entries()) {
      const repaid = Math.min(debt, available / (debtors.length - i));
      available -= repaid;
      if (repaid === debt) this.#debts.delete(account);
      else this.#debts.set(account, debt - repaid);
    }
  }
}
