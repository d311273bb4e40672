/**
 * Pins the generated benchmark logs (the corpus), because results are comparable only while they
 * stay the same.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { corpus } from "./corpus.ts";

test("the generated corpus matches its pinned hash", () => {
  const hash = createHash("sha256");
  for (const { labels, time, line } of corpus({ seed: 7, lines: 5000, pods: 8, span: 21_600 }))
    hash.update(`${JSON.stringify(labels)} ${time} ${line}\n`);
  assert.equal(
    hash.digest("hex"),
    "1e29ebf36f39216bce2a2da5634bace5c42b128e38ad71150d9ab75ae8dd29cb",
  );
});
