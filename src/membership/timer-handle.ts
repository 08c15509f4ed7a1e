/** A scheduled timer as its owner holds it: to move its deadline or to cancel it. */
export interface TimerHandle {
  at: number;
  cancelled: boolean;
}
