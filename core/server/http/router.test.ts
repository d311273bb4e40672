/** Compares the shortcut of normalizeRequestPath() for plain URLs with its full parsing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../sim/random.ts";
import { normalizeRequestPath } from "./router.ts";

const PIECES = [
  "/",
  "/a",
  "/loki",
  "/v1",
  "_",
  "-",
  ".",
  "..",
  "%41",
  "%2F",
  "?",
  "#",
  "\\",
  "@",
  "é",
];

test("a path is normalized in the same way with and without an origin", () => {
  const random = new Random(1);
  const normalize = (url: string) => normalizeRequestPath({ url });
  for (let round = 0; round < 5000; round++) {
    const pieces = Array.from({ length: random.int(0, 5) }, () => random.pick(PIECES));
    const path = random.pick(["/", "/api"]) + pieces.join("");
    // A URL without an origin never takes the shortcut.
    assert.equal(normalize(`http://loki.local:3100${path}`), normalize(path), path);
  }
});
