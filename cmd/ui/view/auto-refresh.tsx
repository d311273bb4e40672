/**
 * The dropdown that reloads the current screen at a chosen interval. Reloading pauses while the tab
 * is hidden or a dialog is open.
 */
import { dialog } from "../state/dialog.ts";
import { persistedString } from "../state/local-storage.ts";
import { formatDuration } from "../text/format-time.ts";
import { Select } from "./controls.tsx";
import { useInterval } from "./use-interval.ts";

/** In seconds. The empty choice turns reloading off. */
const INTERVAL_CHOICES = ["", "5", "30", "60", "300"];
const intervalSeconds = persistedString("refresh", "");

export function AutoRefresh({ refresh }: { refresh: () => void }) {
  useInterval(() => dialog.value || refresh(), 1000 * Number(intervalSeconds.value));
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
