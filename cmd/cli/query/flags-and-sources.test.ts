/** Tests that each flag gives the same result on a server, a bucket and files, or is rejected. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runCommands } from "../../testing/many-commands.ts";
import { useSources } from "../../testing/three-sources.ts";
import { QUERY_ARGS } from "./query-args.ts";
import { SERVER_FLAGS } from "./query-flags.ts";

// The lines fill one whole minute, because `--interval` starts anew at each full hour, as in Loki.
const startMs = Math.floor(Date.now() / 60_000) * 60_000 - 600_000;
const at = (second: number) => new Date(startMs + second * 1000).toISOString();
const LINES = Array.from({ length: 60 }, (_, n) => {
  const line =
    n % 10 === 5
      ? `${at(n)} ERROR Timeout ${n}`
      : JSON.stringify({ ts: at(n), level: "info", msg: "timeouts=0", n });
  return [BigInt(startMs + n * 1000) * 1_000_000n, line] as const;
});
const sources = useSources(LINES);
const listSources = () => ({
  server: ["--addr", sources.url],
  bucket: sources.store,
  files: [sources.file],
});
const select = (...numbers: number[]) => numbers.map((n) => `${LINES[n]![1]}\n`).join("");
const RAW = ["-o", "raw", "--forward"];
const METRIC = 'sum(count_over_time({app="shop"}[1h]))';

/** The arguments, the output, and the exit code if it is not 0. */
const EVERYWHERE: readonly [args: string[], output: string | RegExp, code?: number][] = [
  [["Timeout", "--count"], "6\n"],
  [["timeout", "-c", "--ignore-case"], "60\n"],
  [["timeout", "-ci", "--word-regexp"], "6\n"],
  [["Timeout", "-c", "--invert-match"], "54\n"],
  [["Timeout [12]5", "-c", "--extended-regexp"], "2\n"],
  [["Timeout [12]5", "-c", "--fixed-strings"], "0\n"],
  [["level=error", "-c", "--search"], "6\n"],
  [["| json", "-c"], "60\n"],
  [["| json | n > 50", "-c"], "8\n"],
  [["Timeout", "-c", "--from", at(15)], "5\n"],
  [["Timeout", "-c", "--limit", "4"], "4\n"],
  [["Timeout", "-c", "--from", at(5), "--to", at(25)], "2\n"],
  [["Timeout", "-c", "--from", at(5.001), "--to", at(25.001)], "2\n"],
  [["Timeout", "-c", "--since", "20s", "--to", at(30)], "2\n"],
  [["Timeout", "-c", "--fail-on-match"], "6\n", 1],
  [["Panic", "-c", "--fail-on-match", "--allow-empty"], "0\n"],
  [["Panic", "-c", "--fail-on-empty", "--strict"], "0\n", 1],
  [["Timeout 15", ...RAW, "--context", "1"], select(14, 15, 16)],
  [["Timeout 15", ...RAW, "--after-context", "2"], select(15, 16, 17)],
  [["Timeout 15", ...RAW, "--before-context", "2"], select(13, 14, 15)],
  [["Timeout", "--output", "raw", "--backward", "--limit", "2", "--batch", "2"], select(55, 45)],
  [["Timeout", ...RAW, "--interval", "30s"], select(5, 35)],
  [
    ['|= "Timeout 15"', "--no-labels", "--timezone", "UTC"],
    `${at(15).slice(0, 19)}Z ${select(15)}`,
  ],
  [['|= "Timeout 15"', "--output-timestamp-format", "stampmilli"], /^\w+ +\d+ [\d:]+\.000 /],
  [['|= "Timeout 15"', "--include-label", "none", "--labels-length", "4"], / \{\} {3}2/],
  [['|= "Timeout 15"', "--include-common-labels", "--exclude-label", "filename"], /\{app="shop"/],
  [[METRIC, "--now", at(60), "--table"], /\b60\b/],
  [[METRIC, "--from", at(0), "--to", at(60), "--step", "1m", "-o", "csv"], /,60\n$/],
  [["Timeout", "--explain"], /Timeout/],
  [["Timeout", "--analyze"], /6 lines/],
];

/** The flags that only some sources can honour, with those sources. */
const LIMITED: readonly [args: string[], sources: string[]][] = [
  [["--files-with-matches"], ["files"]],
  [["--line-number"], ["files"]],
  [["--time-format", "RFC3339"], ["files"]],
  [["--timestamp-field", "ts"], ["files"]],
  [["--multiline"], ["files"]],
  [["--plain"], ["files"]],
  [["--encoding", "utf-8"], ["files"]],
  [["--label", "a=b"], ["files"]],
  [
    ["--org-id", "fake"],
    ["server", "bucket"],
  ],
  [["--retries", "1"], ["server"]],
  [["--parallel-max-workers", "2", "--parallel-duration", "30m"], ["server"]],
  [["--delay-for", "1"], []],
  [["--merge-parts"], []],
  [["--keep-parts"], []],
  [["--overwrite-completed-parts"], []],
  [["--since", "1h", "--from", at(0)], []],
  [["-c", "-C", "1"], []],
];

/** These name the source, or have their own tests. */
const TESTED_ELSEWHERE = [
  ...["query", "files", "stdin", "store", "config.file", "remote-schema", "schema-store"],
  ...["follow", "tail", "part-path-prefix", "pager", "colored-output", "format", "stats", "quiet"],
  ...["log.level", "cpuprofile", "memprofile", ...SERVER_FLAGS],
];

test("the tables cover every flag of query", () => {
  const used = [...EVERYWHERE, ...LIMITED].flatMap(([args]) => args);
  const isCovered = (name: string) => used.includes(`--${name}`) || TESTED_ELSEWHERE.includes(name);
  assert.deepEqual(
    Object.keys(QUERY_ARGS).filter((name) => !isCovered(name)),
    [],
  );
});

test("a flag gives the same result on every source, or is a usage error", async () => {
  const cases = Object.entries(listSources()).flatMap(([kind, source]) => [
    ...EVERYWHERE.map(([args, output, code = 0]) => {
      const labels =
        kind === "files" && /app=|--include-c/.test(args.join()) ? ["--label=app=shop"] : [];
      return { args: ["query", ...args, ...source, ...labels], output, code };
    }),
    ...LIMITED.map(([args, kinds]) => ({
      args: ["query", "Timeout", ...args, ...source],
      ...(kinds.includes(kind) ? { output: /./, code: 0 } : { output: "", code: 2 }),
    })),
  ]);
  const results = await runCommands(cases.map(({ args }) => ({ args })));
  const mismatches = cases.flatMap(({ args, output, code }, index) => {
    const { stdout, stderr, code: actualCode } = results[index]!;
    const matches = typeof output === "string" ? stdout === output : output.test(stdout);
    return matches && code === actualCode ? [] : `${args}: ${actualCode} ${stdout}${stderr}`;
  });
  assert.deepEqual(mismatches, []);
});

test("LOKITS_STORE names the bucket, unless something else names a source", async () => {
  const env = { LOKITS_STORE: sources.store[1]!, LOKI_ADDR: "" };
  const results = await runCommands([
    { args: ["query", '{filename=~".+"}', "-c"], env },
    { args: ["query", '{filename=~".+"}', "-c"], env: { ...env, LOKI_ADDR: sources.url } },
    { args: ["labels", "filename"], env },
    { args: ["query", "Timeout", "-c", sources.file], env },
    { args: ["ingest", sources.file], env: { ...env, LOKITS_STORE: join(sources.folder, "copy") } },
    { args: ["query", "Timeout", "-c", "--store", join(sources.folder, "copy")], env },
  ]);
  assert.deepEqual(
    results.map(({ stdout }) => stdout),
    ["60\n", "0\n", `${sources.file}\n`, "6\n", "", "6\n"],
  );
});

test("an argument or flag that a command cannot honour is a usage error", async () => {
  const wal = join(sources.folder, "data/wal");
  const addr = ["--addr", sources.url];
  const commands = [
    ["wal-replay", wal, '{app="shop"} |= "x"'],
    ["wal-replay", wal, '{app="shop"}', "more"],
    ["wal-replay", wal, '{app="shop"}', "--verify"],
    ["delete", "list", '{app="shop"}', ...addr],
    ["delete", "list", "--since", "1h", ...addr],
    ["labels", ...addr, ...sources.store],
    ["labels", "--remote-schema", ...addr],
    ["ingest", sources.file, ...addr, ...sources.store],
    ["summary", '{app="shop"}', "--plain", ...addr],
    ["instant-query", METRIC, "--since", "1h", ...addr],
    ["demo", join(sources.folder, "demo"), "more"],
    ["completion", "bash", "more"],
    ["man", "more"],
    ["alerts", "more", ...addr],
  ];
  const results = await runCommands(commands.map((args) => ({ args })));
  assert.deepEqual(
    commands.filter((_, index) => results[index]!.code !== 2),
    [],
  );
});

test("wal-replay prints the streams of its selector", async () => {
  const wal = join(sources.folder, "data/wal");
  const [shop, other] = await runCommands(
    ['{app="shop"}', '<app="other">'].map((selector) => ({
      args: ["wal-replay", wal, selector, "-o", "raw"],
    })),
  );
  assert.deepEqual([shop!.stdout, other!.stdout], [select(...LINES.keys()), ""]);
});

test("the query routes take a search in place of a query", async () => {
  const get = (route: string, params: Record<string, string>) =>
    fetch(`${sources.url}/loki/api/v1/${route}?${new URLSearchParams(params)}`);
  for (const [search, count] of [
    ["level=error", 6],
    ["app=shop n>=58", 2],
    ["app=other", 0],
    ['{app="shop"} "Timeout 15" OR "Timeout 25"', 2],
  ] as const) {
    const body = (await (await get("query_range", { search })).json()) as {
      data: { result: { values: unknown[] }[] };
    };
    assert.equal(body.data.result.flatMap(({ values }) => values).length, count, search);
  }
  assert.match(await (await get("detected_fields", { search: "n=1" })).text(), /"label":"msg"/);
  assert.equal((await get("query_range", { search: "(a OR" })).status, 400);
  assert.equal((await get("query_range", { search: "a", query: '{app="shop"}' })).status, 400);
});
