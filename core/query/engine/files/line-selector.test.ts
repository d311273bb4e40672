/**
 * Tests LineSelector, which filters the raw text of log files before the query's full pipeline
 * runs.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { LineTimestamper } from "../../../analysis/logfile/line-timestamper.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { compileSearch } from "../../../logql/search/translate.ts";
import { compilePipeline } from "../../../logql/stages/pipeline.ts";
import { streamOf } from "../../../logql/stages/testing/blocks.ts";
import {
  generateJsonLine,
  JSON_PIPELINES,
  joinLines,
} from "../../../logql/stages/testing/json-lines.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { Random } from "../../../sim/random.ts";
import { planLogScan } from "../plan/physical.ts";
import { parseBlock } from "./file-reader.ts";
import { LineSelector } from "./line-selector.ts";

test("LineSelector keeps every line that the full pipeline matches, and its exact counts agree", () => {
  const random = new Random(3);
  const stream = streamOf({ app: "x" });
  const timestamper = LineTimestamper.create({ zone: "UTC", referenceSeconds: 0 });
  const blocks = Array.from({ length: 3 }, () => {
    const text = joinLines(Array.from({ length: 300 }, () => generateJsonLine(random)));
    const bounds = new LineBounds();
    bounds.split(text);
    return parseBlock({ text, timestamper }, bounds);
  });
  let counted = 0;
  const searches = [
    "status=500",
    "status:500",
    "status>=500",
    "level:error OR status=200",
    "app:x",
    "-status=500",
    "detected_level=error",
  ].map((words) => compileSearch({ logql: "", words }));
  for (const query of [...JSON_PIPELINES, ...searches]) {
    const log = parseLogQuery(`{app="x"} ${query}`);
    const pipeline = compilePipeline(log).forStream(stream);
    const selector = new LineSelector(planLogScan(log));
    for (const block of blocks) {
      const { rows } = pipeline.run(block, { first: 0, end: block.rows });
      const bounds = new LineBounds();
      selector.findCandidates(block.text, bounds, stream);
      selector.narrow(block.text, bounds, stream);
      const kept = new Set(bounds.starts.subarray(0, bounds.count));
      for (const row of rows) assert.ok(kept.has(block.starts[row]!), `${query}, row ${row}`);
      if (!selector.isExact) continue;
      selector.select(block.text, bounds, stream);
      assert.equal(bounds.count, rows.length, query);
      counted += rows.length;
    }
  }
  // Make sure that the exact path was exercised.
  assert.ok(counted > 1000);
});

test("the error for an invalid regex names the stage that contains it", () => {
  for (const stages of ['|~ "("', '| detected_level="error" |~ "("']) {
    const consumer = planLogScan(parseLogQuery(`{app="x"} ${stages}`));
    assert.throws(() => new LineSelector(consumer), /stage '\|~ "\("'/);
  }
});

test("counting a literal agrees with searching each line separately", () => {
  const random = new Random(5);
  const word = (letters: string[], length: number) =>
    Array.from({ length }, () => random.pick(letters)).join("");
  const count = (pattern: string, text: string) => {
    const consumer = planLogScan(parseLogQuery(`{app="x"} |~ \`${pattern}\``));
    const selector = new LineSelector(consumer);
    const bounds = new LineBounds();
    selector.select(utf8(text), bounds, streamOf({ app: "x" }));
    return bounds.count;
  };
  for (let round = 0; round < 40; round++) {
    const literal = word([..."aAb[{* "], random.pick([1, 2, 3, 5, 17, 64]));
    const flags = round % 2 === 0 ? "(?i)" : "";
    const fold = (text: string) => (flags === "" ? text : text.toLowerCase());
    const pieces = [..."aAbB[{* é\n\n\r", literal, literal.toUpperCase(), literal.slice(1)];
    for (const size of [2000, 30, 1, 0]) {
      // One of the texts starts with a line of more than 64 KiB.
      const text = (size === 30 ? "x".repeat(70_000) : "") + word(pieces, size);
      const matching = fold(text)
        .split("\n")
        .filter((line) => line.includes(fold(literal)));
      assert.equal(count(`${flags}\\Q${literal}\\E`, text), matching.length, literal);
    }
  }
  // The Kelvin sign case-folds to `k`.
  assert.equal(count("(?i)ok", "o\u212a"), 1);
  // Many short CRLF lines, and a last line without a line ending.
  assert.equal(count("a", `${"a\r\n".repeat(40_959)}a`), 40_960);
});
