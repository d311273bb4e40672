/** Tests that a command without optional flags does the whole job, or says that it did not. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { lokits, pushLines } from "../../testing/process.ts";
import { onTerminal } from "../../testing/terminal.ts";
import { useSources } from "../../testing/three-sources.ts";

const startMs = Date.now() - 600_000;
const LINES = Array.from({ length: 200 }, (_, index) => {
  const ms = startMs + index * 1000;
  return [BigInt(ms) * 1_000_000n, `${new Date(ms).toISOString()} order=${index}`] as const;
});
const sources = useSources(LINES);
const { folder: cwd, store: STORE } = sources;
let addr: string[];

const run = (...args: string[]) => lokits(args, { cwd });
const countLines = (text: string) => text.split("\n").length - 1;

before(async () => {
  addr = ["--addr", sources.url];
  for (let pod = 0; pod < 40; pod++)
    await pushLines(sources.url, { pod: `${pod}` }, [[LINES[0]![0], "up"]]);
});

test("a piped query prints all lines of every source", async () => {
  for (const source of [addr, STORE, ["shop.log"]])
    assert.equal(countLines((await run("query", "order", ...source)).stdout), 200, `${source}`);
  const { stdout, stderr } = await run("query", '{app="shop"}', "--stats", ...addr);
  assert.equal(countLines(stdout), 200);
  assert.match(stderr, /^Summary.TotalLinesProcessed/m);
});

test("a terminal stops after one screen, and says so", async () => {
  const shown = await onTerminal(["query", '{app="shop"}', "-q", ...addr]);
  assert.equal(shown.match(/order=/g)!.length, 30);
  assert.match(shown, /the newest 30 lines.*--limit 0/);
});

test("volume and detected-fields list everything, and name the range and the sample", async () => {
  const volume = await run("volume", '{pod=~".+"}', "-o", "jsonl", ...addr);
  assert.equal(countLines(volume.stdout), 40);
  assert.match(volume.stderr, /the last hour/);
  const values = await run("detected-fields", '{app="shop"}', "order", ...addr);
  assert.equal(countLines(values.stdout), 200);
  assert.match(values.stderr, /the newest 1000 lines/);
});

test("a tail from a given time prints all lines since then, once", async () => {
  const args = ["tail", '{app="shop"}', "--since", "1h", "-o", "raw", ...addr];
  const shown = await onTerminal(args, { until: /order=199/ });
  assert.equal(shown.match(/order=\d/g)!.length, 200);
});

test("delete create demands the start of a range", async () => {
  for (const range of [[], ["--to", "1m ago"]]) {
    const { code, stderr } = await run("delete", "create", '{app="none"}', ...range, ...addr);
    assert.deepEqual([code, /time range is required/.test(stderr)], [2, true]);
  }
  assert.equal((await run("delete", "create", '{app="none"}', "--since", "1d", ...addr)).code, 0);
});

test("a gate on a metric query counts every line, or exits with 3", async () => {
  const gate = ["query", 'count_over_time({app="shop"} |= "order=199" [2s])', "--fail-on-match"];
  for (const source of [addr, STORE]) {
    assert.equal((await run(...gate, "--since", "4h", ...source)).code, 1);
    assert.equal((await run(...gate, "--since", "4h", "--step", "1h", ...source)).code, 3);
  }
});

test("a cut file gives what it has, with exit code 1", async () => {
  const whole = gzipSync(Array.from({ length: 20_000 }, (_, n) => `a ${Math.sin(n)}\n`).join(""));
  writeFileSync(join(cwd, "cut.gz"), whole.subarray(0, whole.length >> 1));
  for (const [args, output] of [
    [["query", "a", "cut.gz"], /^a 0\n/],
    [["query", "-c", "a", "cut.gz"], /^\d{4}/],
    [["query", "sum(count_over_time({}[1h]))", "cut.gz"], /"\d{4}/],
    [["summary", "cut.gz"], /^(?!No errors)/],
    [["summary", "shop.log", "--baseline", "cut.gz"], /200 lines/],
    [["ingest", "cut.gz", "--store", join(cwd, "other")], /\d{4} lines ingested/],
  ] as const) {
    const { code, stdout, stderr } = await run(...args);
    assert.equal(code, 1, args.join(" "));
    assert.match(stdout + stderr, output);
    assert.match(stderr, /truncated or damaged/);
  }
  assert.equal((await run("query", "a", "cut.gz", "--no-strict")).code, 0);
});

test("a search of a folder names the hidden files that it leaves out", async () => {
  mkdirSync(join(cwd, "logs"));
  for (const name of ["logs/a.log", "logs/.old.log"]) writeFileSync(join(cwd, name), "boom\n");
  assert.match((await run("query", "boom", "logs")).stderr, /hidden files .*\.old\.log/);
});

test("a query that a file's encoding or quoting may defeat exits with 1", async () => {
  writeFileSync(join(cwd, "latin.log"), Buffer.from("d\xe9j\xe0 vu\n", "latin1"));
  assert.equal((await run("query", "déjà", "latin.log")).code, 1);
  assert.equal((await run("query", "vu", "latin.log")).code, 0);
  const rows = ["time,level,message", ...LINES.map(([, line]) => `${line.slice(0, 24)},info,ok`)];
  rows[100] = `${rows[100]!.slice(0, -2)}"a "b" c`;
  writeFileSync(join(cwd, "export.csv"), `${rows.join("\n")}\n`);
  assert.equal((await run("query", "-s", "level=error", "export.csv", "--fail-on-match")).code, 3);
  assert.equal((await run("query", "ok", "export.csv")).code, 0);
});
