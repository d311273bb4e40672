/** The deadline of a request in flight. Each has its own timer: an edge worker cannot share one between requests. */
import type { Clock } from "../../ports/clock.ts";

export interface Deadline {
  /** On the monotonic clock. It may move later, never earlier. */
  dueMs(): number;
  expire(): void;
}

/** Returns the function that cancels the deadline. */
export function setDeadline(clock: Clock, deadline: Deadline): () => void {
  const timer = new AbortController();
  void wait(clock, deadline, timer.signal);
  // Without a reason the runtime would build an exception.
  return () => timer.abort(null);
}

async function wait(clock: Clock, deadline: Deadline, cancelled: AbortSignal): Promise<void> {
  do {
    await clock.sleep(deadline.dueMs() - clock.ticksMs(), cancelled);
    if (cancelled.aborted) return;
  } while (deadline.dueMs() > clock.ticksMs());
  deadline.expire();
}
