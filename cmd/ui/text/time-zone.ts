/** The zone in which the UI shows and reads times: the browser's, or UTC. */
import { signal } from "@preact/signals";
import { UTC, type Zone } from "../../../core/lib/go/zone.ts";
import { persistedString } from "../state/local-storage.ts";
import { formatRange, nowNs, type TimeBounds, toTimeRange } from "../state/time-range.ts";
import { formatDateTime } from "./format-time.ts";

export const BROWSER_ZONE: Zone = {
  name: Intl.DateTimeFormat().resolvedOptions().timeZone,
  getOffset: (seconds) => ({
    seconds: -60 * new Date(seconds * 1000).getTimezoneOffset(),
    abbreviation: "",
  }),
};

const stored = persistedString("zone", "browser");

/** All displayed times use this zone. */
export const zone = signal<Zone>(stored.value === "utc" ? UTC : BROWSER_ZONE);

export function toggleZone(): void {
  const isUtc = zone.value === UTC;
  stored.value = isUtc ? "browser" : "utc";
  zone.value = isUtc ? BROWSER_ZONE : UTC;
}

export function displayTime(ns: bigint): string {
  return formatDateTime(ns, { zone: zone.value, now: nowNs() });
}

export function displayRange(bounds: TimeBounds): string {
  return formatRange(toTimeRange(bounds), { zone: zone.value, now: nowNs() });
}
