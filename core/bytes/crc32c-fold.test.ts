/** Folded bytes have the checksum that the tables give. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c, crc32cPlain } from "./crc32c.ts";

const bytes = new Uint8Array(150_000).map((_, at) => Math.imul(at * at + 1, 0x9e3779b1) >>> 24);

test("at every size around the first that is folded, and over several windows", () => {
  const before = bytes.slice();
  for (let size = 2400; size < bytes.length - 7; size += size < 2700 ? 1 : 997) {
    const [start, seed] = [size % 7, size % 2 === 0 ? 0 : crc32cPlain(bytes, 0, size % 100)];
    const end = start + size;
    assert.equal(crc32c(bytes, start, end, seed), crc32cPlain(bytes, start, end, seed), `${size}`);
  }
  assert.deepEqual(bytes, before);
});
