/** Skip files as releases wrote them: a hash or a field that changed unnoticed would hide lines. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { portableSearch } from "../bytes/search.ts";
import { fromUtf8 } from "../bytes/text.ts";
import { readBlock, readTable } from "../chunk/decode.ts";
import { portableCodecs as codecs } from "../compress/table.ts";
import type { Layout } from "../model/layout.ts";
import { blockOf } from "../query/testing/memory-scanner.ts";
import { candidatesOf } from "./block-filters.ts";
import { makeSkipFile, skipFileOf } from "./make-file.ts";
import { isSkipFile, SkipFile } from "./skip-file.ts";
import { wantedOf } from "./text-filter.ts";

const fixture = (name: string) =>
  new Uint8Array(readFileSync(new URL(`../../fixtures/skip/${name}`, import.meta.url)));

test("a file of version 7 knows the block, the size and the fields of each line of its chunk", async () => {
  const [chunk, skip] = [fixture("chunk"), new SkipFile(fixture("version-7"))];
  const table = readTable(chunk);
  const fields = { parser: "logfmt", names: new Set(["took"]) } as const;
  const outline = (await skip.outline(
    { bytes: true, metadata: "all", words: new Set(["error"]), fields },
    codecs,
  ))!;
  const { values, numbers } = outline.fields!.columns[0]!;
  let at = 0;
  for (const [number, meta] of table.blocks.entries()) {
    const { text, starts, ends, rows } = await readBlock(chunk, table, meta, [], codecs);
    for (let row = 0; row < rows; row++, at++) {
      const line = fromUtf8(text, starts[row]!, ends[row]!);
      assert.deepEqual(candidatesOf(skip.filters, wantedOf([[line]])), [number]);
      assert.ok(line.includes(` took=${values[numbers[at]! - 1]} `));
      assert.equal(outline.bytes![at + 1]! - outline.bytes![at]!, line.length);
      assert.equal(outline.words![0]!.numbers[at], Number(line.includes("error")));
    }
  }
  assert.deepEqual([at, outline.maxTime], [400, table.blocks.at(-1)!.maxTime]);
});

test("one of version 6 is known to be outdated", () => {
  assert.equal(isSkipFile(fixture("version-6")), false);
});

test("digests are made as they were, and a file without them is read all the same", async () => {
  const digestsOf = (bytes: Uint8Array | undefined) => new SkipFile(bytes!).digests(codecs);
  const tools = { codecs, search: portableSearch };
  const kept = await digestsOf(fixture("version-7-digests"));
  assert.ok(kept);
  assert.deepEqual(await digestsOf(await makeSkipFile(fixture("chunk"), tools)), kept);
  assert.equal(await digestsOf(fixture("version-7")), undefined);
  const pairs = [
    ["a", "é"],
    ["b", "2"],
  ] as const;
  for (const metadata of [pairs, pairs.toReversed()]) {
    const block = blockOf([{ time: 1_700_000_000_000_000_001n, line: "seven b", metadata }]);
    assert.deepEqual(await digestsOf(await skipFileOf([block], tools, { hasDigests: true })), {
      ...{ widthMs: 1, firstCell: 1_700_000_000_001 },
      sums: Int32Array.of(0, 0, 1_322_247_621, -1_570_696_169),
    });
  }
});

test("slots are read as they were written, and a file without them has no captures", async () => {
  const fields = { parser: { pattern: '<ip> - [<_>] "<method> <_>' }, names: "all" } as const;
  const capturesOf = async (name: string) =>
    (
      await new SkipFile(fixture(name)).outline(
        { metadata: "all", words: new Set(), fields },
        codecs,
      )
    )?.fields;
  const { form, columns, odd } = (await capturesOf("version-7-slots"))!;
  assert.deepEqual(
    (form as Layout).map((bytes) => fromUtf8(bytes, 0, bytes.length)),
    ["", ' - [now] "', " ", '"\t200 '],
  );
  assert.deepEqual(
    columns.map(({ values, numbers }) => values[numbers[5]! - 1]),
    ["10.0.0.2", "GET"],
  );
  assert.deepEqual([...odd.rows], [7]);
  assert.equal(await capturesOf("version-7-digests"), undefined);
});

test("the filter of values has every trace id and few others, and a file without it may have any", () => {
  const skip = new SkipFile(fixture("version-7-values"));
  const found = (from: number) =>
    Array.from({ length: 1000 }, (_, at) => `trace é${from + at}`).filter((value) =>
      skip.mayHave(["trace_id", value]),
    ).length;
  assert.equal(found(0), 1000);
  assert.ok(found(1000) < 20, `${found(1000)}`);
  assert.ok(new SkipFile(fixture("version-7-slots")).mayHave(["trace_id", "any"]));
});

test("a file that is released hides no line: it keeps what was unpacked, and knows nothing of the rest", async () => {
  const entries = Array.from({ length: 20_000 }, (_, at) => ({
    ...{ time: BigInt(at), line: `level=info id=${Math.imul(at, 0x9e3779b1)} code=${at % 2}` },
    metadata: [["trace_id", `t${at}`]] as [string, string][],
  }));
  const bytes = (await skipFileOf([blockOf(entries)], { codecs, search: portableSearch }, {}))!;
  const skip = new SkipFile(bytes);
  const need = (name: string) => {
    const fields = { parser: "logfmt", names: new Set([name]) } as const;
    return { metadata: new Set<string>(), words: new Set(["error"]), fields };
  };
  const absent = () => [
    candidatesOf(skip.filters, wantedOf([["connection refused by the peer"]])),
    skip.mayHave(["trace_id", "none"]),
  ];
  assert.deepEqual(absent(), [[], false]);
  const before = structuredClone((await skip.outline(need("level"), codecs))!.fields);
  skip.release();
  assert.equal(bytes.length, 0);
  assert.deepEqual(absent(), [[0], true]);
  assert.deepEqual((await skip.outline(need("level"), codecs))!.fields, before);
  assert.equal(await skip.outline(need("code"), codecs), undefined);
  assert.equal(await skip.outline({ ...need("level"), bytes: true }, codecs), undefined);
});
