/** Tests the decoding of the streams in an ingester's query response. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { encodePush } from "../../ingest/codec/encode-proto.ts";
import { sharedLabelCache } from "../../ingest/codec/label-cache.ts";
import { decodeResponseStreams } from "./response-streams.ts";
import { StreamCache } from "./stream-cache.ts";

test("a response may have U+FFFD in its labels and metadata, although a push may not in its labels", () => {
  const rows = [[1n, "line", { key: "b\ufffd" }]] as const;
  // Loki's ingesters merge the metadata into the labels.
  const sent = pushStream({ app: "a\ufffd", key: "b\ufffd" }, rows);
  const message = encodePush([sent]);
  const [found] = decodeResponseStreams(message, new StreamCache());
  assert.deepEqual(found!.stream.labels, [["app", "a\ufffd"]]);
  assert.deepEqual(toRowTuples({ ...sent, rows: found!.block }), rows);
  assert.throws(() => sharedLabelCache.resolve('{app="a\ufffd"}', []), /invalid UTF-8 rune/);
});
