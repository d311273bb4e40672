import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../../fixtures/rounds.ts";
import { Random } from "../../../sim/random.ts";
import { CallDecoder, encodeCall } from "./frames.ts";

test("a decoder that has seen other calls gives the same as a new one", () => {
  for (let seed = 1; seed <= rounds(20); seed++) {
    const random = new Random(seed);
    const decoder = new CallDecoder();
    const requests = [0, 10, 2000].map((size) => random.bytes(size));
    // The transport may reuse its buffer, and headers of one size differ in a single byte.
    const buffer = new Uint8Array(4096);
    for (let call = 0; call < 50; call++) {
      const tenant = random.pick(["a", "a", "b", "ab"]);
      const header = { path: random.pick(["/a", "/a", "/b"]), metadata: { id: tenant } };
      const request = random.pick(requests);
      const frame = encodeCall(header, request);
      buffer.set(frame);
      const decoded = decoder.decode(buffer.subarray(0, frame.length));
      assert.deepEqual(decoded, new CallDecoder().decode(encodeCall(header, request.slice())));
      assert.equal(decoded.header.metadata.id, tenant, `seed ${seed}`);
    }
  }
});
