/** Converts Unix nanosecond timestamps, and formats them as in Loki's error messages. */

export const NS_PER_MS = 1_000_000n;
export const NS_PER_SECOND = 1_000_000_000n;

/** Rounds down. */
export function nsToMs(ns: bigint): number {
  return Number(ns >= 0n ? ns / NS_PER_MS : (ns - NS_PER_MS + 1n) / NS_PER_MS);
}

/** Rounds up, as for the end of a stored chunk. */
export function nsToMsCeil(ns: bigint): number {
  // BigInt division rounds toward zero.
  return Number(ns > 0n ? (ns + 999_999n) / NS_PER_MS : ns / NS_PER_MS);
}

export function msToNs(ms: number): bigint {
  return BigInt(ms) * NS_PER_MS;
}

/** Returns the earliest timestamp that rounds up to a millisecond. */
export function startOfMs(timeMs: number): bigint {
  return msToNs(timeMs - 1) + 1n;
}

/** Formats as RFC 3339 in UTC with whole seconds, such as `2026-11-23T06:34:59Z`. */
export function printSeconds(ns: bigint): string {
  return `${formatDateTime(ns).replace(" ", "T")}Z`;
}

/** Formats as RFC 3339 in UTC without trailing zeros, such as `2026-11-23T06:34:59.000000005Z`. */
export function printNanos(ns: bigint): string {
  let nanos = Number(ns - lastSecond.start);
  if (nanos < 0 || nanos >= 1e9) {
    nanos = subsecondNanos(ns);
    lastSecond = { start: ns - BigInt(nanos), text: formatDateTime(ns).replace(" ", "T") };
  }
  return `${lastSecond.text}${formatFraction(nanos)}Z`;
}

/** Caches the last formatted second, which consecutive lines usually share. */
let lastSecond = { start: 0n, text: "1970-01-01T00:00:00" };

/** Formats like Go's Time.String, such as `2026-11-23 06:34:59.000000005 +0000 UTC`. */
export function printGoTime(ns: bigint): string {
  return `${formatDateTime(ns)}${formatFraction(subsecondNanos(ns))} +0000 UTC`;
}

const YEAR_NS = 31_557_600n * NS_PER_SECOND;
const COARSER_UNITS = [
  ["seconds", 1_000_000_000n],
  ["milliseconds", 1_000_000n],
  ["microseconds", 1000n],
] as const;

/**
 * Returns a hint for an error message if `time` seems to be in the wrong unit, and otherwise "".
 * For example, 1700000000 is in 1970 as nanoseconds, but recent as seconds.
 */
export function unitHint(time: bigint, now: bigint): string {
  const isRecent = (ns: bigint) => ns > now - 20n * YEAR_NS && ns < now + YEAR_NS;
  const unit = COARSER_UNITS.find(([, factor]) => isRecent(time * factor))?.[0];
  return unit === undefined ? "" : ` (nanoseconds expected, the number looks like ${unit})`;
}

function formatDateTime(ns: bigint): string {
  return new Date(nsToMs(ns)).toISOString().slice(0, 19).replace("T", " ");
}

function subsecondNanos(ns: bigint): number {
  return Number(((ns % NS_PER_SECOND) + NS_PER_SECOND) % NS_PER_SECOND);
}

function formatFraction(nanos: number): string {
  // The leading 1 preserves leading zeros.
  let digits = (1e9 + nanos) | 0;
  while (digits % 10 === 0) digits /= 10;
  return nanos === 0 ? "" : `.${String(digits).slice(1)}`;
}
