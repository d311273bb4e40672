/** Tests exported logs in `query`, `summary` and `ingest`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { EXPORT_WRITERS } from "../../../core/analysis/logfile/records/testing/generated-exports.ts";
import { Random } from "../../../core/sim/random.ts";
import { runCommands } from "../../testing/many-commands.ts";
import { inFolder, lokits } from "../../testing/process.ts";

const EVENTS = [200, 502, 200].map((status, index) => ({
  ms: Date.UTC(2024, 4, 14, 9, 30 + index),
  status,
  msg: "paid",
}));
const SEARCH = "level=error status>=500";

test("query, summary and ingest find the one error of each export", () =>
  inFolder(async (folder) => {
    const formats = Object.entries(EXPORT_WRITERS);
    const commands = formats.flatMap(([, write], index) => {
      const file = join(folder, `${index}.log`);
      const store = ["--store", join(folder, `bucket${index}`)];
      writeFileSync(file, write(EVENTS, new Random(index)));
      return [
        ["query", "-s", SEARCH, file, "-ojsonl"],
        ["query", "sum(count_over_time({} | json | status=200 [1h]))", file, "-ocsv"],
        ["summary", file],
        ["ingest", file, ...store],
        ["query", "-s", SEARCH, ...store, "-ojsonl"],
      ];
    });
    const results = await runCommands(commands.map((args) => ({ args })));
    for (const [name] of formats) {
      const [found, counted, summary, ingested, stored] = results.splice(0, 5);
      for (const { stdout, stderr } of [found!, stored!]) {
        assert.match(stdout, /^(?!.*record_fields_).+\n$/, `${name}: ${stdout}${stderr}`);
        assert.equal(Date.parse(JSON.parse(stdout).timestamp), EVENTS[1]!.ms, name);
      }
      assert.match(counted!.stdout, /Z,2\n$/, `${name}: ${counted!.stderr}`);
      assert.match(summary!.stdout, /^Errors logged: 1 error, 0 warnings in 3 lines/, name);
      assert.match(ingested!.stderr, /^3 lines ingested/m, name);
    }
  }));

test("lines are printed unchanged, and --plain does not split a document", async () => {
  const csv = "time,status\n1715679007,200\n1715679008,502\n";
  assert.equal(
    (await lokits(["query", "-sn", SEARCH], { stdin: csv })).stdout,
    "3:1715679008,502\n",
  );
  const stdin = EXPORT_WRITERS["Firehose"]!(EVENTS, new Random(1));
  assert.equal((await lokits(["query", "paid", "--plain"], { stdin })).stdout, `${stdin}\n`);
});

test("input that is not understood neither passes a gate nor has no errors", async () => {
  const stdin = '{"rows":[["a",3],["b",6]]}\n';
  const gate = ["query", "-s", "level=error", "--fail-on-match"];
  const { code, stderr } = await lokits(gate, { stdin });
  assert.equal(code, 3);
  assert.match(stderr, /was not understood/);
  assert.equal((await lokits([...gate, "--plain"], { stdin })).code, 0);
  assert.match((await lokits(["summary"], { stdin })).stdout, /^Not understood/);
});

test("a gate on text stops at input that is not understood", async () => {
  const stdin = "<html><body>Please sign in</body></html>\n";
  for (const [flags, code, warns] of [
    [[], 0, false],
    [["--fail-on-match"], 3, true],
    [["--fail-on-match", "--plain"], 0, false],
  ] as const) {
    const result = await lokits(["query", "panic", ...flags], { stdin });
    assert.deepEqual([result.code, result.stderr.includes("was not understood")], [code, warns]);
  }
});

test("text beside the records of a document is still found", async () => {
  const stdin = `{"group":"fatal","events":[${EXPORT_WRITERS["Firehose"]!(EVENTS.slice(0, 1), new Random(1))}],"notes":["fatal"]}`;
  const { stdout } = await lokits(["query", "fatal"], { stdin });
  assert.match(stdout, /^\{"time".*"group":"fatal"\}\n\{"notes":\["fatal"\]\}\n$/);
  const explained = await lokits(["query", "| json | n=1", "--explain", "--analyze"], {
    stdin: "time,n\n1715679007,1\n",
  });
  assert.match(explained.stdout, /returned 1 line/);
});

test("summary reads indented objects as records", async () => {
  const stdin = ["info", "error"]
    .map((level) => JSON.stringify({ level }, undefined, 2))
    .join("\n");
  assert.match(
    (await lokits(["summary"], { stdin })).stdout,
    /^Errors logged: 1 error, .* in 2 lines/,
  );
});
