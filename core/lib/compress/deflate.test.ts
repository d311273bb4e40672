import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { utf8 } from "../bytes/text.ts";
import { concatBytes } from "./concat.ts";
import { GZIP, gunzipStream } from "./deflate.ts";

const TEXT = utf8("a line\n".repeat(50_000));
const COMPRESSED = GZIP.compress(TEXT);

async function gunzip(pieces: Iterable<Uint8Array>): Promise<Uint8Array> {
  const output: Uint8Array[] = [];
  for await (const piece of gunzipStream(pieces)) output.push(piece);
  return concatBytes(output, TEXT.length);
}

test("gunzipStream() joins pieces, and tells damage from a failure to fetch", async () => {
  assert.deepEqual(await gunzip([COMPRESSED.subarray(0, 99), COMPRESSED.subarray(99)]), TEXT);
  await assert.rejects(gunzip([COMPRESSED.subarray(0, -9)]), Corrupt);
  await assert.rejects(gunzip([COMPRESSED.with(-6, 0)]), Corrupt);
  function* failing() {
    yield COMPRESSED.subarray(0, 99);
    throw new Unavailable("no response");
  }
  await assert.rejects(gunzip(failing()), Unavailable);
});
