/** A hook that repeats an action while the tab is visible. */
import { useLayoutEffect, useRef } from "preact/hooks";

/** An interval of 0 stops it. The time counts from the last change of the interval. */
export function useInterval(action: () => unknown, intervalMs: number): void {
  const latest = useRef(action);
  latest.current = action;
  useLayoutEffect(() => {
    if (!intervalMs) return;
    const timer = setInterval(() => document.hidden || latest.current(), intervalMs);
    return () => clearInterval(timer);
  }, [intervalMs]);
}
