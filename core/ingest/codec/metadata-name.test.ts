/** Names of attributes and of metadata, as Loki 3.7.6 writes them; those that it refuses are kept apart. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { metadataName } from "../../lib/labels/metadata-name.ts";

test("metadataName() writes a name as the name of a label", () => {
  const f = (want: string, ...names: string[]) => {
    for (const name of names) assert.equal(metadataName(name), want, name);
  };
  f("plain", "plain");
  f("http_method", "http.method", "http_method", "http..method", "http__method", "http -.method");
  f("_e", "_e", "__e", ".e");
  f("a_", "a_", "a.", "a__");
  f("gr_e", "größe");
  f("_1x", "é1x");
  f("key_7", "7");
  f("key_7_up", "7.up");
  f("__x__", "__x__");
  f("__error__", "__error__");
});

test("metadataName() keeps names apart that have no Latin letter or digit", () => {
  assert.equal(metadataName("서울"), "U_c11c_c6b8");
  assert.equal(metadataName("🙂"), "U_1f642");
  const names = ["서울", "부산", "é", "è", ".", "-", "..", "_", "__", "___", "а", "б", "._"];
  assert.equal(new Set(names.map(metadataName)).size, names.length);
});

test("metadataName() is always a name that a query may have, and stays what it is", () => {
  const names = fc.oneof(fc.string({ unit: "grapheme" }), fc.stringMatching(/^[_a-z.é1]{0,8}$/));
  fc.assert(
    fc.property(names, (name) => {
      const written = metadataName(name);
      assert.match(written, /^[a-zA-Z_][a-zA-Z0-9_]*$/);
      assert.equal(metadataName(written), written);
    }),
    { seed: 5, numRuns: 2000 },
  );
});
