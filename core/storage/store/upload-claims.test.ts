import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryObjectStore } from "../../sim/store.ts";
import { listKeys } from "./objects/list-keys.ts";
import { ClaimReader, UploadClaims } from "./upload-claims.ts";

test("a writer forgets the claim of a failed upload, and the store keeps it", async () => {
  const index = { store: new MemoryObjectStore(), prefix: "index/" };
  const claims = new UploadClaims(index, "writer");
  const chunk = { tenant: "t", fingerprint: 1n, fromMs: 1, throughMs: 2, checksum: 3 };
  for (const expected of [1, 1, 2]) {
    await claims.add(chunk);
    assert.equal((await listKeys(index.store, "")).length, expected);
    await claims.releaseAfter(async () => {});
  }
  assert.ok((await new ClaimReader([index]).update()).isClaimed(chunk));
});
