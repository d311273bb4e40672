/**
 * Tests that structured metadata names are normalized as in Loki 3.7.6, and that names which Loki
 * would reject get distinct replacements.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { metadataName } from "../../lib/labels/metadata-name.ts";

test("metadataName() normalizes to a valid label name", () => {
  const check = (want: string, ...names: string[]) => {
    for (const name of names) assert.equal(metadataName(name), want, name);
  };
  check("plain", "plain");
  check(
    "http_method",
    "http.method",
    "http_method",
    "http..method",
    "http__method",
    "http -.method",
  );
  check("_e", "_e", "__e", ".e");
  check("a_", "a_", "a.", "a__");
  check("gr_e", "größe");
  check("_1x", "é1x");
  check("key_7", "7");
  check("key_7_up", "7.up");
  check("__x__", "__x__");
  check("__error__", "__error__");
});

test("metadataName() maps names without Latin letters or digits to distinct results", () => {
  assert.equal(metadataName("서울"), "U_c11c_c6b8");
  assert.equal(metadataName("🙂"), "U_1f642");
  const names = ["서울", "부산", "é", "è", ".", "-", "..", "_", "__", "___", "а", "б", "._"];
  assert.equal(new Set(names.map(metadataName)).size, names.length);
});

test("metadataName() always returns a queryable name and is idempotent", async () => {
  const names = fc.oneof(fc.string({ unit: "grapheme" }), fc.stringMatching(/^[_a-z.é1]{0,8}$/));
  await fc.assert(
    fc.property(names, (name) => {
      const normalized = metadataName(name);
      assert.match(normalized, /^[a-zA-Z_][a-zA-Z0-9_]*$/);
      assert.equal(metadataName(normalized), normalized);
    }),
    { seed: 5, numRuns: 2000 },
  );
});
