/** Parses and validates the header of a fragment within a page. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import {
  FRAGMENT,
  FRAGMENT_FLAGS,
  FRAGMENT_HEADER_SIZE,
  FRAGMENT_TYPE_MASK,
  PAGE_SIZE,
} from "./layout.ts";

/** The size that a fragment's header claims for its data. The header must be within the bytes. */
export function claimedSize(bytes: Uint8Array, at: number): number {
  return (bytes[at + 1]! << 8) | bytes[at + 2]!;
}

/** The checksum that a fragment's header claims. */
export function claimedChecksum(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at + 3]! << 24) | (bytes[at + 4]! << 16) | (bytes[at + 5]! << 8) | bytes[at + 6]!) >>> 0
  );
}

export function isValidTypeByte(typeByte: number): boolean {
  const type = typeByte & FRAGMENT_TYPE_MASK;
  const unknown = typeByte & ~FRAGMENT_TYPE_MASK & ~FRAGMENT_FLAGS;
  return type >= FRAGMENT.full && type <= FRAGMENT.last && unknown === 0;
}

/** Whether nothing but zeros follows up to the page's end. */
export function isPadding(bytes: Uint8Array, at: number, end: number): boolean {
  while (at < end) if (bytes[at++] !== 0) return false;
  return true;
}

/**
 * Returns an error message for the fragment at `at` in a page that ends at `end`, or undefined if
 * it is valid. The checksum covers only the data, so the layout is checked too: a first or middle
 * fragment fills its page, and a middle or last one starts it.
 */
export function validateFragment(bytes: Uint8Array, at: number, end: number): string | undefined {
  const free = end - at - FRAGMENT_HEADER_SIZE;
  const typeByte = bytes[at]!;
  if (free < 0 || typeByte === FRAGMENT.padding) return "unexpected non-zero byte in padded page";
  if (!isValidTypeByte(typeByte)) return `fragment type is ${typeByte}`;

  const size = claimedSize(bytes, at);
  if (size > free) return `fragment claims ${size} bytes, ${free} are left in its page`;

  const type = typeByte & FRAGMENT_TYPE_MASK;
  if ((type === FRAGMENT.first || type === FRAGMENT.middle) && size < free) {
    return `fragment of type ${type} leaves ${free - size} bytes of its page`;
  }
  const pageOffset = PAGE_SIZE - (end - at);
  if ((type === FRAGMENT.middle || type === FRAGMENT.last) && pageOffset > 0) {
    return `fragment of type ${type} starts ${pageOffset} bytes into its page`;
  }

  const data = at + FRAGMENT_HEADER_SIZE;
  const sum = crc32c(bytes, data, data + size);
  const claimed = claimedChecksum(bytes, at);
  return sum === claimed ? undefined : `unexpected checksum ${hex(sum)}, expected ${hex(claimed)}`;
}

function hex(checksum: number): string {
  return checksum.toString(16).padStart(8, "0");
}
