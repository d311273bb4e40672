/**
 * Finds where to resume reading after a damaged fragment. It never searches for a header inside the
 * damaged data, because a log line could contain a forged fragment. Only the header's size, or the
 * size that matches the header's checksum, is trusted.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import {
  claimedChecksum,
  claimedSize,
  isPadding,
  isValidTypeByte,
  validateFragment,
} from "./fragment.ts";
import { FRAGMENT_HEADER_SIZE } from "./layout.ts";

/**
 * Returns the offset of the fragment after the damaged one at `at`, or the page's `end` if it
 * cannot be determined. With `search`, the size may be recovered from the checksum, which reads the
 * rest of the page.
 */
export function resync(
  bytes: Uint8Array,
  at: number,
  end: number,
  { search }: { search: boolean },
): number {
  const data = at + FRAGMENT_HEADER_SIZE;
  if (data >= end) return end;
  const next = data + claimedSize(bytes, at);
  const claimed = claimedChecksum(bytes, at);
  // Only the type byte is damaged.
  if (next > data && next <= end && crc32c(bytes, data, next) === claimed) return next;
  // The size may be damaged: even if it leads to a valid fragment, it may skip others.
  if (search) {
    const found = findByChecksum(bytes, data, end, claimed);
    if (found !== undefined) return found;
  }
  // The data or the checksum is damaged.
  return next <= end && reachesValidFragment(bytes, next, end) ? next : end;
}

/** Finds an end offset at which the checksum matches and the rest of the page is plausible. */
function findByChecksum(
  bytes: Uint8Array,
  data: number,
  end: number,
  claimed: number,
): number | undefined {
  let sum = 0;
  let summed = data;
  for (let at = data + 1; at <= end; at++) {
    if (!mayBeBoundary(bytes, at, end)) continue;
    sum = crc32c(bytes, summed, at, sum);
    summed = at;
    if (sum === claimed && reachesValidFragment(bytes, at, end)) return at;
  }
  return undefined;
}

/** A cheap test for a fragment, padding or the page's end. */
function mayBeBoundary(bytes: Uint8Array, at: number, end: number): boolean {
  if (at === end || bytes[at] === 0) return true;
  return isValidTypeByte(bytes[at]!) && at + FRAGMENT_HEADER_SIZE + claimedSize(bytes, at) <= end;
}

/** Whether a valid fragment or the page's end is reachable, possibly past more damage. */
function reachesValidFragment(bytes: Uint8Array, at: number, end: number): boolean {
  while (end - at >= FRAGMENT_HEADER_SIZE && !isPadding(bytes, at, end)) {
    if (validateFragment(bytes, at, end) === undefined) return true;
    if (!isValidTypeByte(bytes[at]!)) return false;
    at += FRAGMENT_HEADER_SIZE + claimedSize(bytes, at);
  }
  return at <= end && isPadding(bytes, at, end);
}
