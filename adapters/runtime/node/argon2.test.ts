/** Tests that argon2 password hashes made on Bun also verify with the implementation for Node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { verifyArgon2 } from "./argon2.ts";

/** Hashes of "pässword" from Bun.password.hash. Each ends in a tag of 43 characters. */
const HASHES = [
  "$argon2id$v=19$m=64,t=2,p=1$SOem5g7qohPobEfe0lAeqdxSSEg50Rz6L+7FyuO/iGY$ULZTvAQI7eYsWAS9mexVQfS2dc2+J/+8OfgkIqT53gQ",
  "$argon2i$v=19$m=64,t=2,p=1$8/tviP+hikcAf0YLXAEH/0FgQczLf841laApX6rLyhc$5n3UoDyMS7UUBZdG6S9Fys8wEdAuzSc8lt66c2FIPrY",
  "$argon2d$v=19$m=64,t=2,p=1$ROZPzjJWTNydBpM5cKjc7xgT/7oPmE+TO6efiz2Zx5U$yemrcAtWFQNgajb8fCednEmNn0At3ji97yquzFVoo5U",
];

test("verifyArgon2() accepts Bun's hashes, and rejects wrong passwords and truncated hashes", async () => {
  for (const hash of HASHES) {
    assert.equal(await verifyArgon2("pässword", hash), true);
    assert.equal(await verifyArgon2("password", hash), false);
    for (const tagCharsKept of [0, 1, 20])
      assert.equal(await verifyArgon2("pässword", hash.slice(0, tagCharsKept - 43)), false);
  }
});
