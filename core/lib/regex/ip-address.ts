/**
 * Parses IPv4 and IPv6 addresses from bytes. Parsing is strict: IPv4 octets may not have leading
 * zeros, and `::` must replace at least one group.
 *
 * This is the inner loop of the `ip()` filter, in which ipaddr.js takes seven times as long.
 */

import { hexValue, isDigit } from "../bytes/ascii.ts";

/**
 * An address as four 32-bit words. An IPv4 address uses only the last word, and never equals an
 * IPv6 address, not even ::ffff:1.2.3.4.
 */
export interface Address {
  readonly version: 4 | 6;
  readonly words: readonly [number, number, number, number];
}

const DOT = 0x2e;
const COLON = 0x3a;
const ZERO = 0x30;
const GROUPS = 8;

/** Parses text[start, end), or returns undefined if it is not an address. */
export function readAddress(text: Uint8Array, start: number, end: number): Address | undefined {
  // A colon before the first dot means IPv6.
  for (let offset = start; offset < end && text[offset] !== DOT; offset++) {
    if (text[offset] === COLON) return readIpv6(text, start, end);
  }
  const bits = readIpv4(text, start, end);
  return bits === undefined ? undefined : { version: 4, words: [0, 0, 0, bits] };
}

/** Compares two addresses numerically. The result is negative if `a` is lower. */
export function compareAddresses(a: Address, b: Address): number {
  for (let index = 0; index < 4; index++) {
    const difference = a.words[index]! - b.words[index]!;
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Parses an IPv4 address as a 32-bit number. */
function readIpv4(text: Uint8Array, start: number, end: number): number | undefined {
  let bits = 0;
  let octetCount = 0;
  for (let offset = start; offset <= end;) {
    const first = offset;
    let octet = 0;
    while (offset < end && isDigit(text[offset]!)) octet = octet * 10 + text[offset++]! - ZERO;
    const size = offset - first;
    if (size === 0 || size > 3 || octet > 255 || (size > 1 && text[first] === ZERO))
      return undefined;
    bits = bits * 256 + octet;
    octetCount += 1;
    if (offset < end && text[offset] !== DOT) return undefined;
    offset += 1;
  }
  return octetCount === 4 ? bits : undefined;
}

function readIpv6(text: Uint8Array, start: number, end: number): Address | undefined {
  const groups: number[] = [];
  /** The number of groups before `::`, or -1 if there is no `::`. */
  let groupsBeforeGap = -1;
  let offset = start;
  if (text[offset] === COLON) {
    if (text[offset + 1] !== COLON || end - start < 2) return undefined;
    groupsBeforeGap = 0;
    offset += 2;
  }
  while (offset < end) {
    if (groups.length >= GROUPS) return undefined;
    const first = offset;
    let group = 0;
    while (offset < end && hexValue(text[offset]!) >= 0)
      group = group * 16 + hexValue(text[offset++]!);
    // A dot means that the last two groups are written as an IPv4 address, as in `::ffff:1.2.3.4`.
    if (offset < end && text[offset] === DOT) {
      const bits = readIpv4(text, first, end);
      const fits = groupsBeforeGap < 0 ? groups.length === GROUPS - 2 : groups.length <= GROUPS - 2;
      if (bits === undefined || !fits) return undefined;
      groups.push(Math.floor(bits / 65536), bits % 65536);
      break;
    }
    if (offset === first || offset - first > 4) return undefined;
    groups.push(group);
    if (offset === end) break;
    if (text[offset] !== COLON || offset + 1 === end) return undefined;
    offset += 1;
    if (text[offset] === COLON) {
      if (groupsBeforeGap >= 0) return undefined;
      groupsBeforeGap = groups.length;
      offset += 1;
    }
  }
  return fromGroups(groups, groupsBeforeGap);
}

function fromGroups(groups: readonly number[], groupsBeforeGap: number): Address | undefined {
  if (groupsBeforeGap < 0 ? groups.length !== GROUPS : groups.length >= GROUPS) return undefined;
  const zeros = new Array<number>(GROUPS - groups.length).fill(0);
  const all =
    groupsBeforeGap < 0
      ? groups
      : [...groups.slice(0, groupsBeforeGap), ...zeros, ...groups.slice(groupsBeforeGap)];
  const word = (index: number) => all[2 * index]! * 65536 + all[2 * index + 1]!;
  return { version: 6, words: [word(0), word(1), word(2), word(3)] };
}
