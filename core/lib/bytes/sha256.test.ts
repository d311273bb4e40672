/** Tests the synchronous SHA-256 against the standard's vectors and WebCrypto. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sha256 } from "./sha256.ts";
import { toHex, utf8 } from "./text.ts";

test("sha256() gives the digests of FIPS 180-4", () => {
  const check = (text: string, want: string) => assert.equal(toHex(sha256(utf8(text))), want);
  check("", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  check("abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
});

test("sha256() matches WebCrypto for every input length up to 200 bytes", async () => {
  for (let size = 0; size <= 200; size++) {
    const bytes = Uint8Array.from({ length: size }, (_, index) => index * 7 + size);
    const want = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
    assert.deepEqual(sha256(bytes), want);
  }
});
