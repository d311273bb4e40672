/** Tests which buffers `release` frees immediately. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { release } from "./release.ts";

const LARGE = 256 * 1024;

test("release() frees a large buffer where the runtime supports it", () => {
  const bytes = new Uint8Array(LARGE).fill(1);
  release(bytes);
  const isSupported = "transfer" in ArrayBuffer.prototype;
  assert.equal(bytes.length, isSupported ? 0 : LARGE);
});

test("release() ignores small buffers and views of a larger one", () => {
  const whole = new Uint8Array(2 * LARGE).fill(1);
  for (const part of [whole.subarray(LARGE), whole.subarray(0, LARGE)]) release(part);
  assert.equal(whole.length, 2 * LARGE);
  const small = new Uint8Array(1000);
  release(small);
  assert.equal(small.length, 1000);
});
