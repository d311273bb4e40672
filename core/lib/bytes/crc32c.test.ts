/** Compares the WebAssembly CRC-32C with the table-driven one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c, crc32cWithoutWasm } from "./crc32c.ts";
import { CRC32C_WASM, SNAPPY_WASM } from "./kernels.gen.ts";
import { startKernel } from "./wasm-kernel.ts";

/** A multiplicative hash gives reproducible, random-looking bytes. */
const bytes = new Uint8Array(150_000).map(
  (_, index) => Math.imul(index * index + 1, 0x9e3779b1) >>> 24,
);

test("crc32c() is correct around the folding threshold and across several windows", () => {
  const before = bytes.slice();
  // The kernel switches from tables to its folding algorithm at 2508 bytes, and takes about 48 kB
  // (a window) per call.
  for (let size = 2400; size < bytes.length - 7; size += size < 2700 ? 1 : 997) {
    const start = size % 7;
    const seed = size % 2 === 0 ? 0 : crc32cWithoutWasm(bytes, 0, size % 100);
    const end = start + size;
    assert.equal(
      crc32c(bytes, start, end, seed),
      crc32cWithoutWasm(bytes, start, end, seed),
      `${size}`,
    );
  }
  assert.deepEqual(bytes, before);
});

test("crc32c() and crc32cPlain() agree at every length, offset and seed", () => {
  const bytes = Uint8Array.from({ length: 70_000 }, (_, index) => (index * 7919) >> 3);
  for (const size of [0, 1, 15, 16, 17, 511, 512, 513, 1000, 49_151, 49_152, 49_153, 69_990]) {
    for (const [start, seed] of [
      [0, 0],
      [3, 0],
      [10, 0x9abcdef0],
    ] as const) {
      const [fast, plain] = [crc32c, crc32cWithoutWasm].map((f) =>
        f(bytes, start, start + size, seed),
      );
      assert.equal(fast, plain, `${size} bytes from ${start}`);
    }
  }
});

test("the kernels start on this runtime, and an invalid module gives undefined", () => {
  assert.equal(typeof startKernel(CRC32C_WASM)?.["fold"], "function");
  assert.equal(typeof startKernel(SNAPPY_WASM)?.["decode"], "function");
  assert.equal(startKernel("AAAA"), undefined);
});
