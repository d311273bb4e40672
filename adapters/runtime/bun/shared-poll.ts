/**
 * One timer for the checks that a process repeats all the time. Waking up costs an idle process far
 * more than any of them, since the allocator then sweeps its pages again.
 */

const PERIOD_MS = 400;

const polls = new Set<() => void>();
let timer: ReturnType<typeof setInterval> | undefined;

/** Calls `poll` a few times a second until the signal aborts, without keeping the process alive. */
export function addSharedPoll(signal: AbortSignal, poll: () => void): void {
  if (signal.aborted) return;
  polls.add(poll);
  timer ??= setInterval(runPolls, PERIOD_MS).unref();
  signal.addEventListener("abort", () => removePoll(poll), { once: true });
}

function runPolls(): void {
  for (const poll of polls) poll();
}

function removePoll(poll: () => void): void {
  polls.delete(poll);
  if (polls.size > 0) return;
  clearInterval(timer);
  timer = undefined;
}
