/**
 * The dropdown that reloads the current screen at a chosen interval. Reloading pauses while the tab
 * is hidden or a dialog is open.
 */
import { useLayoutEffect } from "preact/hooks";
import { dialog } from "../state/dialog.ts";
import { persistedString } from "../state/local-storage.ts";
import { formatDuration } from "../text/format-time.ts";
import { Select } from "./controls.tsx";

/** In seconds. The empty choice turns reloading off. */
const INTERVAL_CHOICES = ["", "5", "30", "60", "300"];
const intervalSeconds = persistedString("refresh", "");

/** `refresh` must keep its identity between renders, or the timer starts over. */
export function AutoRefresh({ refresh }: { refresh: () => void }) {
  // The interval counts from the choice, not from the next frame.
  useLayoutEffect(() => {
    const ms = 1000 * Number(intervalSeconds.value);
    if (!ms) return;
    const timer = setInterval(() => {
      if (!document.hidden && !dialog.value) refresh();
    }, ms);
    return () => clearInterval(timer);
  }, [intervalSeconds.value, refresh]);
  return (
    <Select
      name="Refresh"
      value={intervalSeconds.value}
      options={INTERVAL_CHOICES}
      onChange={(value) => (intervalSeconds.value = value)}
      format={(item) => (item ? formatDuration(1000 * Number(item)) : "off")}
    />
  );
}
