/** Skip files made later: for every chunk that has none, and gone with their chunks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bucketOver, smallBucket, WRITTEN_MS } from "../../fixtures/repair/small-bucket.ts";
import { portableSearch } from "../bytes/search.ts";
import { utf8 } from "../bytes/text.ts";
import { portableCodecs } from "../compress/table.ts";
import { nsOf } from "../model/time.ts";
import { SimClock } from "../sim/clock.ts";
import { makeSkipFile } from "../skip/make-file.ts";
import { SKIP_PREFIX, SkipFiles } from "../store/skip-files.ts";
import type { Finding } from "./finding.ts";
import { makeMissingSkipFiles, type SkipFilesOptions } from "./skip-files.ts";
import { verifyBucket } from "./verify.ts";

async function given() {
  const { objects, schema, chunks } = await smallBucket({ form: "filesystem" });
  const make = (chunk: Uint8Array) =>
    makeSkipFile(chunk, { codecs: portableCodecs, search: portableSearch });
  const findings: Finding[] = [];
  const run = (more: Partial<SkipFilesOptions> = {}) =>
    makeMissingSkipFiles({
      store: objects,
      indexPrefix: "index/",
      chunks: bucketOver(objects, { schema, form: "filesystem" }).chunks,
      skips: new SkipFiles({ objects, make }),
      dryRun: false,
      signal: new AbortController().signal,
      onFinding: (finding) => void findings.push(finding),
      ...more,
    });
  const keys = async () => (await Array.fromAsync(objects.list(SKIP_PREFIX))).map(({ key }) => key);
  return { objects, chunks, run, keys, findings };
}

test("a dry run says what would be read, and a run makes it once", async () => {
  const { objects, chunks, run, keys } = await given();
  let bytes = 0;
  for (const key of chunks) bytes += (await objects.get(key))!.length;
  const found = { complete: true, chunks: 5, missing: 5, missingBytes: bytes, strays: 0 };
  assert.deepEqual(await run({ dryRun: true }), { ...found, made: 0 });
  assert.deepEqual(await keys(), []);
  assert.deepEqual(await run(), { ...found, made: 5 });
  assert.equal((await keys()).length, 5);
  assert.deepEqual(await run(), { ...found, missing: 0, missingBytes: 0, made: 0 });
});

test("files of another version are made anew, those of chunks that are gone are deleted", async () => {
  const { objects, chunks, run, keys } = await given();
  await run();
  const [outdated] = await keys();
  await objects.put(outdated!, utf8("LKS1 and more"));
  await objects.delete(chunks.at(-1)!);
  const { made, missing, strays } = await run();
  assert.deepEqual({ made, missing, strays }, { made: 1, missing: 1, strays: 1 });
  assert.equal((await keys()).length, 4);
});

test("a run that ended goes on where it was", async () => {
  const { run, keys } = await given();
  const ending = new AbortController();
  const ended = run({ signal: ending.signal, onChunk: () => ending.abort() });
  assert.equal(await ended.then(({ complete }) => complete).catch(() => false), false);
  const before = (await keys()).length;
  assert.ok(before > 0 && before < 5, `${before} were made`);
  assert.equal((await run()).made, 5 - before);
});

test("a damaged chunk is named and costs the others nothing", async () => {
  const { objects, chunks, run, findings } = await given();
  await objects.put(chunks[0]!, (await objects.get(chunks[0]!))!.subarray(0, 40));
  assert.equal((await run()).made, 4);
  assert.deepEqual(
    findings.map(({ kind }) => kind),
    ["damaged"],
  );
});

test("verifyBucket() knows them, and which of them are of no use", async () => {
  const { objects, chunks, run, keys } = await given();
  await run();
  const [outdated, damaged] = await keys();
  await objects.put(outdated!, utf8("LKS1 and more"));
  await objects.put(damaged!, (await objects.get(damaged!))!.subarray(0, -1));
  await objects.delete(chunks.at(-1)!);
  const findings: Finding[] = [];
  const { skipFiles } = await verifyBucket({
    store: objects,
    codecs: portableCodecs,
    clock: new SimClock(nsOf(WRITTEN_MS)),
    indexPrefix: "index/",
    sample: { share: 1, seed: 1 },
    graceMs: 0,
    onFinding: (finding) => void findings.push(finding),
  });
  const { files, outdated: others, strays } = skipFiles;
  assert.deepEqual({ files, others, strays }, { files: 5, others: 1, strays: 1 });
  assert.deepEqual(
    findings.map(({ kind, key }) => [kind, key.startsWith(SKIP_PREFIX)]),
    [
      ["missing", false],
      ["unusual", true],
    ],
  );
});
