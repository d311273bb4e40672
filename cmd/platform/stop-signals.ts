/**
 * Handles SIGINT and SIGTERM. One Ctrl-C arrives several times, from the terminal and from each
 * parent that forwards it. Signals within one second therefore count as one graceful shutdown
 * request; a later signal exits immediately.
 */
import { addSharedPoll } from "../../adapters/runtime/bun/shared-poll.ts";

export type StopSignal = "SIGHUP" | "SIGINT" | "SIGTERM";

const SIGNAL_NUMBERS: Readonly<Record<StopSignal, number>> = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 };
const DEBOUNCE_MS = 1000;

/** The exit code of an interrupted command. */
export const INTERRUPTED = 130;

/** Calls `stop` on the first signal. Returns a function that removes the handlers. */
export function onStop(signals: readonly StopSignal[], stop: () => void): () => void {
  let isStopping = false;
  let isDebounceOver = false;
  const requestStop = () => {
    if (isStopping) return;
    isStopping = true;
    // Wait one more event loop iteration, so that signals queued while the process was busy are
    // handled first.
    const end = () => setImmediate(() => setImmediate(() => (isDebounceOver = true)));
    setTimeout(end, DEBOUNCE_MS).unref();
    stop();
  };
  const onSignal = (signal: NodeJS.Signals) => {
    // By shell convention, the exit code is 128 plus the signal number.
    if (isDebounceOver) process.exit(128 + SIGNAL_NUMBERS[signal as StopSignal]);
    requestStop();
  };
  for (const signal of signals) process.on(signal, onSignal);
  const watch = new AbortController();
  watchLauncher(watch.signal, requestStop);
  return () => {
    for (const signal of signals) process.off(signal, onSignal);
    watch.abort();
  };
}

/**
 * Calls `onExit` once the parent process, launch.mjs, has exited, since it may be killed before it
 * can forward a signal. LOKITS_LAUNCHER holds its process ID.
 */
function watchLauncher(signal: AbortSignal, onExit: () => void): void {
  const launcher = process.env["LOKITS_LAUNCHER"];
  if (launcher === undefined) return;
  addSharedPoll(signal, () => {
    if (String(process.ppid) !== launcher) onExit();
  });
}
