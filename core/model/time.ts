/** Moments as Loki prints them in its errors. Nanoseconds since the epoch are bigint at the edges. */

export const NS_PER_MS = 1_000_000n;
export const NS_PER_SECOND = 1_000_000_000n;

/** Milliseconds, rounded down. */
export function msOf(ns: bigint): number {
  return Number(ns >= 0n ? ns / NS_PER_MS : (ns - NS_PER_MS + 1n) / NS_PER_MS);
}

/** Milliseconds, rounded up: the last moment of a stored chunk. */
export function msCeilOf(ns: bigint): number {
  return -msOf(-ns);
}

export function nsOf(ms: number): bigint {
  return BigInt(ms) * NS_PER_MS;
}

/** `2026-11-23T06:34:59Z`: whole seconds, UTC. */
export function printSeconds(ns: bigint): string {
  return `${dateText(ns).replace(" ", "T")}Z`;
}

/** `2026-11-23T06:34:59.000000005Z`: trailing zeros of the fraction left out. */
export function printNanos(ns: bigint): string {
  let nanos = Number(ns - printed.start);
  if (nanos < 0 || nanos >= 1e9) {
    nanos = nanosOf(ns);
    printed = { start: ns - BigInt(nanos), text: dateText(ns).replace(" ", "T") };
  }
  return `${printed.text}${fraction(nanos)}Z`;
}

/** The second that was printed last: lines come in order, many a second. */
let printed = { start: 0n, text: "1970-01-01T00:00:00" };

/** `2026-11-23 06:34:59.000000005 +0000 UTC`, as Go prints a time by default. */
export function printGoTime(ns: bigint): string {
  return `${dateText(ns)}${fraction(nanosOf(ns))} +0000 UTC`;
}

const YEAR_NS = 31_557_600n * NS_PER_SECOND;
const COARSER = [
  ["seconds", 1_000_000_000n],
  ["milliseconds", 1_000_000n],
  ["microseconds", 1000n],
] as const;

/** For a time that lies long ago: what to say where its number would be one of today in another unit. */
export function unitHint(time: bigint, now: bigint): string {
  const isRecent = (ns: bigint) => ns > now - 20n * YEAR_NS && ns < now + YEAR_NS;
  const unit = COARSER.find(([, factor]) => isRecent(time * factor))?.[0];
  return unit === undefined ? "" : ` (nanoseconds expected, the number looks like ${unit})`;
}

function dateText(ns: bigint): string {
  return new Date(msOf(ns)).toISOString().slice(0, 19).replace("T", " ");
}

/** Since the begin of its second. */
function nanosOf(ns: bigint): number {
  return Number(((ns % NS_PER_SECOND) + NS_PER_SECOND) % NS_PER_SECOND);
}

function fraction(nanos: number): string {
  // The 1 keeps the zeros in front.
  let digits = (1e9 + nanos) | 0;
  while (digits % 10 === 0) digits /= 10;
  return nanos === 0 ? "" : `.${String(digits).slice(1)}`;
}
