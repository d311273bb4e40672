const DAY_MS = 86_400_000;
/** A shorter time says too little about a day. */
const MIN_COVERED_MS = 5 * 60_000;

/** Returns the bytes per day, or undefined if too little time is covered. */
export function projectDaily(bytes: number, coveredMs: number): number | undefined {
  return coveredMs < MIN_COVERED_MS ? undefined : Math.round((bytes * DAY_MS) / coveredMs);
}
