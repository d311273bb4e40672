/** Compares searches of exports and logs by field with the same ones without any early selection. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { detectRecordFormat } from "../../../core/analysis/logfile/records/record.ts";
import {
  EXPORT_WRITERS,
  generateDamagedExport,
  generateEvents,
} from "../../../core/analysis/logfile/records/testing/generated-exports.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { parseLogQuery } from "../../../core/logql/syntax/parse.ts";
import { FAST_PATHS } from "../../../core/model/fast-paths.ts";
import { createExactSelector } from "../../../core/query/engine/files/prefixed-search.ts";
import { createRecordSelector } from "../../../core/query/engine/files/record-selector.ts";
import { planLogScan } from "../../../core/query/engine/plan/physical.ts";
import { SimClock } from "../../../core/sim/clock.ts";
import { Random } from "../../../core/sim/random.ts";
import { countRecordsInText, searchTexts } from "../../testing/log-texts.ts";

const SEED = 1;
const ALL = '{filename=~".+"}';
const TERMS = [
  "status>=500",
  "-status>=500",
  "status=200",
  "status!=200",
  "status=5xx",
  "status=*",
  "user=bob",
  "-user=bob",
  "user!=user",
  "req.id<5",
  "status>300B",
  "message=bob",
  "level=error",
  "stream!=bob",
  "bob",
];
const STAGES = [
  "status>=500",
  'status!="200"',
  'user=""',
  'user="bob" or status<300',
  '__error__=""',
  '__error__!=""',
  "logfmt",
  "logfmt status",
  "status>300B",
  "user<5s",
  'user=ip("::1")',
  "json",
  "drop status",
  "label_format user=status",
  "regexp `(?P<status>5\\d\\d)`",
  'pattern "<user>,<_>"',
  'level_extracted=""',
];
const VALUES = ["200", "200", "502", "bob", "", "-", " 200", "é", 'a"b', "a\\", "a,b", "3"];

function generateMessage(random: Random): string {
  const pairs = Array.from({ length: random.int(0, 4) }, () => [
    random.pick(["status", "status", "user", "req.id", "message", "log"]),
    random.pick(VALUES),
  ]);
  const json = `{${pairs.map(([name, value]) => `"${name}":${JSON.stringify(value)}`)}}`;
  if (random.chance(0.4)) return json + random.pick(["", "\n"]);
  return random.pick([
    pairs.map((pair) => pair.join("=")).join(" "),
    json.slice(0, random.int(0, json.length)),
    json.replace("}", ',"ratio":NaN}'),
    json.replace("{", '{"level":"error","req":{"id":3},'),
    json.replace("}", ',"note":"a status=502 user=bob b"}'),
    json.replace("s", "\\u0073"),
    `${json} status=502 ${json}`,
    `INFO ${json}`,
    JSON.stringify({ log: json, stream: "stdout", status: 200 }),
    JSON.stringify({ level: "info", message: json }),
    '"GET / HTTP/1.1" 502 1',
    "alert: status>=500",
  ]);
}

function generateIrregularExport(random: Random): string {
  const times = Array.from({ length: 60 }, (_, index) => 1715679007000 + index);
  if (random.chance(0.25)) {
    const [time, message] = random.pick([
      ["timestamp", "message"],
      ["@timestamp", "@message"],
    ] as const);
    return JSON.stringify(
      times.map((ms) => ({
        [time]: ms,
        [message]: generateMessage(random),
        ...(random.chance(0.2) && { status: random.pick(VALUES) }),
      })),
    );
  }
  const names = random.pick([
    ["message"],
    ["user", "message"],
    ["@message", "Status Code", "status"],
    ["status", "user"],
  ]);
  const delimiter = random.pick([",", ",", ";", "\t"]);
  const header = ["time", ...names].join(delimiter);
  const printCell = (name: string) => {
    const value = name.endsWith("message") ? generateMessage(random) : random.pick(VALUES);
    if (random.chance(0.03)) return `"${value}"`;
    return random.chance(/["\n]/.test(value) ? 0.03 : 0.5)
      ? value
      : `"${value.replaceAll('"', '""')}"`;
  };
  const rows = times.map((ms) =>
    random.chance(0.03)
      ? random.pick([header, "", `${ms}`])
      : [ms, ...names.map(printCell)].join(delimiter),
  );
  return [header, ...rows].join(random.pick(["\n", "\r\n"]));
}

function generateSearch(random: Random): string {
  const pickSome = (items: string[], max: number) =>
    Array.from({ length: random.int(1, max + 1) }, () => random.pick(items));
  return random.chance(0.5)
    ? pickSome(TERMS, 2).join(random.pick([" ", " OR "]))
    : `${ALL} | json | ${pickSome(STAGES, 3).join(" | ")}`;
}

const GENERATORS: Record<string, (random: Random) => string> = {
  "irregular exports": generateIrregularExport,
  // The first lines keep the file from being taken for an export.
  "plain logs": (random) =>
    "started\n".repeat(50) + Array.from({ length: 100 }, () => generateMessage(random)).join("\n"),
  "wrapped logs": (random) => {
    const time = "2024-05-14T09:30:07Z";
    const wrap = random.pick([
      (log: string) => `${time} stdout F ${log}`,
      (log: string) => `web-1  | ${log}`,
      (log: string) => JSON.stringify({ log, stream: "stdout", time }),
    ]);
    return Array.from({ length: 150 }, (_, row) =>
      wrap(row < 50 ? "started" : generateMessage(random)),
    ).join("\n");
  },
  "regular exports": (random) =>
    random.pick(Object.values(EXPORT_WRITERS))(generateEvents(random), random),
  "damaged exports": (random) => generateDamagedExport(SEED, random.int(0, 1e6)).slice(0, 4000),
};

for (const [kind, generate] of Object.entries(GENERATORS)) {
  test(`a search of ${kind} finds what the pipeline alone does`, async (t) => {
    t.after(() => void (FAST_PATHS.fileSelector.isEnabled = true));
    const random = new Random(SEED);
    let found = 0;
    for (let round = 0; round < (kind === "irregular exports" ? 150 : 50); round++) {
      const [text, search] = [generate(random), generateSearch(random)];
      const run = async (isEnabled: boolean, numbered: boolean) => {
        FAST_PATHS.fileSelector.isEnabled = isEnabled;
        const { entries } = await searchTexts([text], search, { isLast: true }, { numbered });
        found += entries.length;
        return entries.map(({ line, number }) => (round % 2 === 0 ? `${number} ${line}` : line));
      };
      const expected = await run(false, true).catch((error) =>
        assert.match(error.message, /--plain/),
      );
      if (expected !== undefined)
        assert.deepEqual({ [search]: await run(true, round % 2 === 0) }, { [search]: expected });
    }
    assert.ok(found > 100);
  });
}

for (const kind of ["irregular exports", "regular exports", "damaged exports"]) {
  test(`a count of ${kind} is that of the pipeline alone`, async (t) => {
    t.after(() => void (FAST_PATHS.fileSelector.isEnabled = true));
    const random = new Random(SEED + 1);
    let counted = 0;
    for (let round = 0; round < (kind === "irregular exports" ? 150 : 40); round++) {
      const [text, search] = [GENERATORS[kind]!(random), generateSearch(random)];
      FAST_PATHS.fileSelector.isEnabled = false;
      const expected = await searchTexts([text], search, { isLast: true }).catch((error) =>
        assert.match(error.message, /--plain/),
      );
      FAST_PATHS.fileSelector.isEnabled = true;
      const count = expected && (await countRecordsInText(text, expected.logql));
      if (count === undefined) continue;
      assert.equal(count, expected!.entries.length, search);
      counted += count;
    }
    assert.ok(counted > 100);
  });
}

test("a search of prefixed lines finds and counts what the pipeline alone does", async (t) => {
  t.after(() => void (FAST_PATHS.fileSelector.isEnabled = true));
  const random = new Random(SEED);
  const options = {
    clock: new SimClock(0n, 0),
    worker: undefined,
    inputBytes: 0,
  };
  let counted = 0;
  for (let round = 0; round < 80; round++) {
    const prefix = random.pick([
      "2024-05-14T09:30:07Z",
      "2024-05-14T09:30:07Z stdout F",
      "web-1  |",
    ]);
    const lines = Array.from({ length: 150 }, (_, row) => {
      const message = row < 50 ? "started" : generateMessage(random).trim();
      return `${prefix} ${round % 2 === 0 ? message : message.replaceAll("{", "[")}`;
    });
    const [text, search] = [lines.join("\n"), generateSearch(random)];
    FAST_PATHS.fileSelector.isEnabled = false;
    const { entries, logql } = await searchTexts([text], search, { isLast: true });
    FAST_PATHS.fileSelector.isEnabled = true;
    const found = await searchTexts([text], search, { isLast: true }, { numbered: round % 4 < 2 });
    assert.deepEqual(
      found.entries.map(({ line }) => line),
      entries.map(({ line }) => line),
      search,
    );
    const selector = createExactSelector(parseLogQuery(logql), options);
    if (selector === undefined) continue;
    const bounds = new LineBounds();
    await selector.select(utf8(text), bounds, { labels: [], fingerprint: 0n });
    assert.equal(bounds.count, entries.length, search);
    if (logql.includes("| json")) counted += bounds.count;
  }
  assert.ok(counted > 100);
});

test("records are ruled out by a column, by a field of their message and by their text", async () => {
  const csv =
    'time,user,message\n1715679007,al,"{""status"":200}"\n1715679008,bob,"{""status"":502}"\n1715679009,al,started\n';
  const text = utf8(csv);
  for (const [search, rows] of [
    ["status>=500", [2]],
    [`${ALL} | json | status>=500`, [2]],
    ["user=bob", [0, 2]],
  ] as const) {
    const { log } = planLogScan(parseLogQuery((await searchTexts([csv], search)).logql));
    const select = createRecordSelector(log, detectRecordFormat(text, false)!, {
      labels: [],
      fingerprint: 0n,
    })!;
    const bounds = new LineBounds();
    bounds.split(text);
    assert.deepEqual([...select(text, bounds)!], rows, search);
  }
});

test("a count needs the pipeline only for the records that their fields leave undecided", async () => {
  const messages = ['{""status"":200}', '{""status"":502}', '{""status"":""bad""}', "status=503"];
  const csv = `time,message\n${messages.map((message) => `1715679007,"${message}"\n`).join("")}`;
  const text = utf8(csv);
  const { log } = planLogScan(parseLogQuery((await searchTexts([csv], "status>=500")).logql));
  const counts: number[] = [];
  const select = createRecordSelector(
    log,
    detectRecordFormat(text, false)!,
    { labels: [], fingerprint: 0n },
    (count) => counts.push(count),
  )!;
  const bounds = new LineBounds();
  bounds.split(text);
  assert.deepEqual([...select(text, bounds)!], [3]);
  assert.deepEqual(counts, [2]);
});
