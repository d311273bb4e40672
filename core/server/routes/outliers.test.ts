/** Tests the `outliers` route on generated incidents. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import {
  type GeneratedLine,
  generateIncident,
  INCIDENTS,
  type Incident,
  toStreams,
} from "../../../fixtures/incidents.ts";
import { BlockPicker } from "../../analysis/sampling/block-picker.ts";
import { Random } from "../../lib/bytes/random.ts";
import type { Outliers } from "../../ports/analysis.ts";
import { sliceIfLarge } from "../../query/engine/analysis/sample-lines.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";

const ALL = '{app=~".+"}';
const toTime = (second: number) => String(START + BigInt(second) * 1_000_000_000n);

async function setUp(seed: number, incident: Incident | undefined, isStored = false) {
  const generated = generateIncident(seed, incident);
  const server = await new InMemoryServer({ indexSegments: isStored }).start();
  for (const { labels, lines } of toStreams(generated.lines)) await server.push(labels, lines);
  if (isStored) await server.flush();
  const { from, to } = generated.selection;
  async function analyze(byFilter = incident === "slow", headers = {}): Promise<Outliers> {
    const params = byFilter
      ? {
          query:
            '{app=~"orders|web|search"} | json | logfmt | drop __error__, __error_details__ | took >= 500',
        }
      : {
          query: ALL,
          start: toTime(from),
          end: toTime(to),
          baseline_start: toTime(0),
          baseline_end: toTime(3600),
        };
    const response = await server.get("outliers", params, headers);
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text).data;
  }
  return { ...generated, server, analyze };
}

function listFirstRow({ fields: [first] }: Outliers): string[] {
  return first ? [first, ...first.correlated].map(({ name, value }) => `${name}=${value}`) : [];
}

test("the cause comes first with exact counts, in memory and in index segments", async () => {
  for (const [seed, incident] of INCIDENTS.entries()) {
    const { analyze, lines, selection, cause } = await setUp(seed, incident, seed % 2 === 0);
    const all = lines.filter(({ fields }) => incident !== "slow" || "took" in fields);
    const isSelected = ({ second, fields }: GeneratedLine) =>
      incident === "slow"
        ? Number(fields["took"]) >= 500
        : second >= selection.from && second < selection.to;
    const count = (counted: GeneratedLine[]) => [
      counted.filter(isSelected).length,
      counted.filter((line) => !isSelected(line)).length,
    ];
    const result = await analyze();
    assert.deepEqual([result.lines, result.baselineLines], count(all));
    assert.ok(listFirstRow(result).includes(cause!), incident);
    for (const { name, value, ...row } of result.fields)
      assert.deepEqual(
        [row.lines, row.baselineLines],
        count(all.filter(({ fields }) => fields[name] === value)),
        name,
      );
  }
});

test("correlated values share a row, and a label policy hides their streams", async () => {
  const { analyze } = await setUp(3, "outage");
  assert.deepEqual(listFirstRow(await analyze()), ["app=search", "msg=search_event"]);
  const restricted = await analyze(false, {
    "X-Prom-Label-Policy": `fake:${encodeURIComponent('{app=~"web|orders"}')}`,
  });
  assert.ok(restricted.lines > 0);
  assert.doesNotMatch(JSON.stringify(restricted), /search/);
});

test("a level label is compared with the other levels, and a query without filters is rejected", async () => {
  const server = await new InMemoryServer().start();
  for (const level of ["info", "error"])
    await server.push(
      { app: "a", level },
      Array.from({ length: 100 }, (_, n) => [
        n,
        `level=${level} disk=${level === "error" ? 3 : n % 4}`,
      ]),
    );
  const get = async (query: string) => await (await server.get("outliers", { query })).text();
  assert.deepEqual(listFirstRow(JSON.parse(await get('{level="error"}')).data), ["disk=3"]);
  assert.match(await get(ALL), /nothing to compare with/);
});

test("the time slices of a large range give every line the same chance", () => {
  const random = new Random(1);
  const stratum = { startMs: 0, endMs: 60_000, stride: 2500 };
  const draws = Array.from({ length: 2000 }, () => sliceIfLarge(stratum, random)).flat();
  for (const ms of [0, 599, 600, 31_234, 59_999]) {
    const chance =
      draws.reduce(
        (sum, { startMs, endMs, stride }) => sum + Number(startMs <= ms && ms < endMs) / stride,
        0,
      ) / 2000;
    assert.ok(Math.abs(chance * stratum.stride - 1) < 0.25, `${ms}`);
  }
});

test("values that differ only because their service does are left out", async () => {
  const server = await new InMemoryServer().start();
  for (const app of ["a", "b"])
    await server.push(
      { app },
      Array.from({ length: 600 }, (_, n) => [
        n,
        `worker=${app}${n % 3} ${app === "a" && n % 2 ? "failed" : "ok"}`,
      ]),
    );
  const { data }: { data: Outliers } = await (
    await server.get("outliers", { query: `${ALL} |= "failed"` })
  ).json();
  assert.deepEqual(
    data.fields.map(({ name }) => name),
    ["app"],
  );
});

test("several values of one field are counted separately, whatever its name", async () => {
  for (const isStored of [false, true]) {
    for (const [key, name] of [
      ["disk", "disk"],
      ["by", "by"],
      ["app", "app_extracted"],
      ["a.b", "a_b"],
    ] as const) {
      const server = await new InMemoryServer({ indexSegments: isStored }).start();
      const toLine = (n: number) =>
        JSON.stringify(
          n < 300 ? { [key]: n % 3 ? "d1" : "d2", failed: n } : { [key]: `d${n % 30}` },
        );
      await server.push(
        { app: "a" },
        Array.from({ length: 900 }, (_, n) => [n, toLine(n)]),
      );
      if (isStored) await server.flush();
      const response = await server.get("outliers", { query: `${ALL} |= "failed"` });
      const { data }: { data: Outliers } = await response.json();
      assert.deepEqual(
        data.fields.map((row) => [row.name, row.value, row.lines, row.baselineLines]),
        [
          [name, "d1", 200, 20],
          [name, "d2", 100, 20],
        ],
      );
    }
  }
});

test("a sample of a large baseline reads few chunks, and still finds a rare new value", async () => {
  const ingester = { chunkBlockSize: 2000, chunkTargetSize: 4000 };
  const server = await new InMemoryServer({ ingester, limits: { perStreamRateLimit: 0 } }).start();
  const toLine = (pod: number, n: number): TestLine => {
    // A line at the boundary of a time bucket would have to be read for the counts.
    const second = 3600 * (n / 12_000) + 0.007;
    const isCause = pod === 3 && second >= 3300 && n % 5 === 0;
    // One pod has had the same burst every five minutes.
    if (pod === 7 && second % 300 < 30) return [second, "nightly export running now job=export"];
    return [
      second,
      isCause ? "disk is failing badly disk=d9" : `request was served disk=d${n % 4}`,
    ];
  };
  for (let pod = 0; pod < 20; pod++)
    await server.push(
      { app: "a", pod: `p${pod}` },
      Array.from({ length: 12_000 }, (_, n) => toLine(pod, n)),
    );
  await server.flush();
  await server.restart();
  const chunkKeys = await listKeys(server.objects, "fake/");
  const read = new Set<string>();
  const get = server.objects.get.bind(server.objects);
  server.objects.get = (key, options) => {
    if (key.startsWith("fake/")) read.add(key);
    return get(key, options);
  };
  const range = { start: toTime(3300), end: toTime(3600) };
  const baseline = { baseline_start: toTime(0), baseline_end: toTime(3600) };
  const response = await server.get("outliers", { query: ALL, ...range, ...baseline });
  const { data }: { data: Outliers } = await response.json();
  assert.deepEqual(
    data.fields.map(({ name, value, lines, baselineLines }) => [name, value, lines, baselineLines]),
    [["disk", "d9", 200, 0]],
  );
  assert.deepEqual(
    data.patterns.map(({ pattern }) => pattern.slice(0, 7)),
    ["disk is"],
  );
  assert.ok(Math.abs(data.sample.baselineLines / 3930 - 1) < 0.1, `${data.sample.baselineLines}`);
  assert.ok(read.size < 0.7 * chunkKeys.length, `${read.size} of ${chunkKeys.length} chunks`);
});

test("the picker of blocks keeps each chance, and never strays from their sum", () => {
  const chances = [0.1, 0.7, 0.45, 0.05, 1, 0.9, 0.3, 0.5];
  const random = new Random(1);
  const picks = chances.map(() => 0);
  for (let run = 0; run < 20_000; run++) {
    const picker = new BlockPicker(random);
    let balance = 0;
    for (const [index, chance] of chances.entries()) {
      const isPicked = picker.pick(chance);
      picks[index]! += Number(isPicked);
      balance += Number(isPicked) - chance;
      assert.ok(Math.abs(balance) <= 1);
    }
  }
  for (const [index, chance] of chances.entries())
    assert.ok(Math.abs(picks[index]! / 20_000 - chance) < 0.015, `${index}`);
});

test("the durations of a new kind of line get no rows of their own", async () => {
  const server = await new InMemoryServer().start();
  const toLine = (n: number) =>
    n >= 3000 && n % 2 ? `msg=timeout took=${900 + (n % 22)}` : `msg=ok took=${n % 11}`;
  await server.push(
    { app: "a" },
    Array.from({ length: 3600 }, (_, n) => [n, toLine(n)]),
  );
  const range = { start: toTime(3000), baseline_start: toTime(0), baseline_end: toTime(3000) };
  const { data }: { data: Outliers } = await (
    await server.get("outliers", { query: ALL, ...range })
  ).json();
  assert.deepEqual(
    data.fields
      .filter((row) => row.baselineLines === 0)
      .map(({ name, value }) => `${name}=${value}`),
    ["msg=timeout"],
  );
});
