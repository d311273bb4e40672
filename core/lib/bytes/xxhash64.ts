/**
 * XXH64 (xxHash, 64 bits, seed 0), the hash behind Loki's fingerprints. From the algorithm's public description.
 * Numbers of 64 bits are two halves: BigInts of every step would be garbage between all that a new stream
 * leaves in memory, and cost ten times as much.
 */

/** A number of 64 bits that is worked on in place. The halves are kept as signed 32 bits. */
interface Wide {
  high: number;
  low: number;
}

const P1 = wide(0x9e3779b1, 0x85ebca87);
const P2 = wide(0xc2b2ae3d, 0x27d4eb4f);
const P3 = wide(0x165667b1, 0x9e3779f9);
const P4 = wide(0x85ebca77, 0xc2b2ae63);
const P5 = wide(0x27d4eb2f, 0x165667c5);

/** What is worked on; a hash is done before anybody else can ask for one. */
const hash = wide(0, 0);
const input = wide(0, 0);
const lanes = [wide(0, 0), wide(0, 0), wide(0, 0), wide(0, 0)] as const;

/** XXH64 of the bytes as an unsigned 64-bit value. */
export function xxhash64(bytes: Uint8Array): bigint {
  let at = 0;
  if (bytes.length >= 32) at = hashStripes(bytes);
  else set(hash, P5);
  add(hash, Math.floor(bytes.length / 4294967296), bytes.length | 0);
  for (; at + 8 <= bytes.length; at += 8) {
    readInto(input, bytes, at);
    mixLane(hash, input);
    rotate(hash, 27);
    multiply(hash, P1);
    add(hash, P4.high, P4.low);
  }
  if (at + 4 <= bytes.length) {
    input.high = 0;
    input.low = word(bytes, at);
    mixWord(hash, P1, 23);
    multiply(hash, P2);
    add(hash, P3.high, P3.low);
    at += 4;
  }
  for (; at < bytes.length; at++) {
    input.high = 0;
    input.low = bytes[at]!;
    mixWord(hash, P5, 11);
    multiply(hash, P1);
  }
  // Shifts by 33, 29 and 32 bits, each mixed in.
  hash.low ^= hash.high >>> 1;
  multiply(hash, P2);
  hash.low ^= (hash.low >>> 29) | (hash.high << 3);
  hash.high ^= hash.high >>> 29;
  multiply(hash, P3);
  hash.low ^= hash.high;
  return (BigInt(hash.high >>> 0) << 32n) | BigInt(hash.low >>> 0);
}

/** Takes the whole stripes of 32 bytes into the hash; gives where they end. */
function hashStripes(bytes: Uint8Array): number {
  const [a, b, c, d] = lanes;
  set(a, P1);
  add(a, P2.high, P2.low);
  set(b, P2);
  set(c, ZERO);
  set(d, MINUS_P1);
  let at = 0;
  for (; at + 32 <= bytes.length; at += 32) {
    for (let lane = 0; lane < 4; lane++) {
      readInto(input, bytes, at + 8 * lane);
      round(lanes[lane]!, input);
    }
  }
  set(hash, ZERO);
  for (let lane = 0; lane < 4; lane++) {
    set(input, lanes[lane]!);
    rotate(input, ROTATIONS[lane]!);
    add(hash, input.high, input.low);
  }
  for (let lane = 0; lane < 4; lane++) {
    mixLane(hash, lanes[lane]!);
    multiply(hash, P1);
    add(hash, P4.high, P4.low);
  }
  return at;
}

const ROTATIONS = [1, 7, 12, 18] as const;
const ZERO = wide(0, 0);
const MINUS_P1 = wide(~P1.high, -P1.low);

function wide(high: number, low: number): Wide {
  return { high: high | 0, low: low | 0 };
}

function set(target: Wide, { high, low }: Wide): void {
  target.high = high;
  target.low = low;
}

function word(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

function readInto(target: Wide, bytes: Uint8Array, at: number): void {
  target.low = word(bytes, at);
  target.high = word(bytes, at + 4);
}

function round(accumulator: Wide, lane: Wide): void {
  multiply(lane, P2);
  add(accumulator, lane.high, lane.low);
  rotate(accumulator, 31);
  multiply(accumulator, P1);
}

/** `target ^= round(0, lane)`; the lane is used up. */
function mixLane(target: Wide, lane: Wide): void {
  multiply(lane, P2);
  rotate(lane, 31);
  multiply(lane, P1);
  target.high ^= lane.high;
  target.low ^= lane.low;
}

/** The last bytes, in `input`, go in with a factor of their own. */
function mixWord(target: Wide, factor: Wide, bits: number): void {
  multiply(input, factor);
  target.high ^= input.high;
  target.low ^= input.low;
  rotate(target, bits);
}

function add(target: Wide, high: number, low: number): void {
  const sum = (target.low >>> 0) + (low >>> 0);
  target.low = sum | 0;
  target.high = (target.high + high + (sum > 0xffffffff ? 1 : 0)) | 0;
}

/** To the left, by 1 to 31 bits. */
function rotate(target: Wide, bits: number): void {
  const { high, low } = target;
  target.high = (high << bits) | (low >>> (32 - bits));
  target.low = (low << bits) | (high >>> (32 - bits));
}

/** The low 64 bits of the product, by pieces of 16 bits: each product of two is exact. */
function multiply(target: Wide, { high, low }: Wide): void {
  const a0 = target.low & 0xffff;
  const a1 = target.low >>> 16;
  const b0 = low & 0xffff;
  const b1 = low >>> 16;
  const lowest = a0 * b0;
  const cross = a0 * b1;
  const other = a1 * b0;
  const middle = (lowest >>> 16) + (cross & 0xffff) + (other & 0xffff);
  const carried = a1 * b1 + (cross >>> 16) + (other >>> 16) + (middle >>> 16);
  target.high = (carried + Math.imul(target.high, low) + Math.imul(target.low, high)) | 0;
  target.low = (middle << 16) | (lowest & 0xffff);
}
