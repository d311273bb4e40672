/** Tests the format of mark files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { STORED_MARKS } from "../../../fixtures/stored/marks-0.5.0.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { Corrupt } from "../../model/errors.ts";
import { Random } from "../../sim/random.ts";
import {
  CREATED,
  decodeMarks,
  encodeMarks,
  formatChunkName,
  type MarkReason,
  REPLACED,
} from "./marks.ts";

test("the marks of release 0.5.0 keep their reasons", () => {
  const marks = decodeMarks(utf8(STORED_MARKS));
  assert.deepEqual(
    marks.map(({ reason }) => reason.kind),
    ["replaced", "replaced", "created", "loki", "expired", "deleted"],
  );
  assert.deepEqual(marks[4]!.reason, {
    kind: "expired",
    labels: [["app", "a"]],
    size: { limitBytes: 1000, cutoffMs: 86_400_000 },
  });
  assert.equal(fromUtf8(encodeMarks(marks, marks[0]!.indexPrefix)), STORED_MARKS);
});

test("generated marks round-trip, suit earlier releases, and reveal any flipped bit", () => {
  for (let seed = 0; seed < 200; seed++) {
    const random = new Random(seed);
    const labels = createLabels({ app: random.pick(["a", 'line\n"break"', "é\u2028"]) });
    const reasons: MarkReason[] = [
      CREATED,
      REPLACED,
      { kind: "unknown" },
      { kind: "expired", labels },
    ];
    const indexPrefix = random.pick(["", "index/", undefined]);
    const marks = Array.from({ length: random.int(1, 20) }, (_, checksum) => {
      const name = { tenant: "t", fingerprint: 1n, fromMs: 0, throughMs: seed, checksum };
      return { ...name, indexPrefix, reason: random.pick(reasons) };
    });
    const bytes = encodeMarks(marks, indexPrefix);
    assert.deepEqual(decodeMarks(bytes), marks);
    // Earlier releases take every complete line after the header for a chunk's name.
    assert.deepEqual(fromUtf8(bytes).split("\n").slice(1, -1), marks.map(formatChunkName));
    bytes[random.int(0, bytes.length)]! ^= 1 << random.int(0, 8);
    assert.throws(() => decodeMarks(bytes), Corrupt);
  }
});
