/** Tests the extraction of timestamps, levels and CI step labels from the supported log formats. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import {
  LEVEL_FORMATS,
  STEP_MARKERS,
  TIME_FORMATS,
  WRAPPERS,
} from "../../lib/log-format/formats.ts";
import { messageLevel } from "../../lib/log-format/message-level.ts";
import { unwrap } from "../../lib/log-format/unwrap.ts";
import { Random } from "../../sim/random.ts";
import { LineLabels, stepsAfter } from "./line-labels.ts";
import { LineBounds } from "./line-splitter.ts";
import { LineTimestamper, type TimestampOptions } from "./line-timestamper.ts";
import { LogReader } from "./log-reader.ts";

/** The time that the sample line of every supported format carries, in UTC. */
const SAMPLE_TIME = "2024-05-14T09:30:07";

/**
 * Reads a log in batches of `batchLines`, and returns the timestamp and labels of each line whose
 * index passes `isSelected`. This imitates a query with a line filter.
 */
function readLog(
  lines: readonly string[],
  options: Partial<TimestampOptions> = {},
  { batchLines = lines.length, isSelected = (_: number): boolean => true } = {},
) {
  const timestamper = LineTimestamper.create({
    zone: "UTC",
    referenceSeconds: Date.parse("2024-11-01") / 1000,
    ...options,
  });
  const found: { time: string; labels: string }[] = [];
  for (let first = 0; first < lines.length; first += batchLines) {
    const text = utf8(`${lines.slice(first, first + batchLines).join("\n")}\n`);
    const allLines = new LineBounds();
    const selectedLines = new LineBounds();
    allLines.split(text);
    if (!timestamper.hasFoundTimestamp) timestamper.learn(text, allLines);
    timestamper.labels.probe(text);
    for (let row = 0; row < allLines.count; row++)
      if (isSelected(first + row))
        selectedLines.add(text, allLines.starts[row]!, allLines.ends[row]!);
    const times = new BigInt64Array(selectedLines.count);
    // The rows are read with a copy of the state, as they would be on another thread.
    const copy = new LineTimestamper(structuredClone(timestamper.state));
    copy.fill(text, selectedLines, times);
    copy.labels.read(text, selectedLines, ({ labels }, row) => {
      const time = new Date(Number(times[row]! / 1_000_000n)).toISOString().slice(0, 19);
      found.push({ time, labels: labels.map((label) => label.join("=")).join(" ") });
    });
    timestamper.advancePast(text);
  }
  return { found, times: found.map(({ time }) => time), guesses: [...timestamper.guesses] };
}

test("every format in formats.ts parses its own sample line", () => {
  for (const { name, sample } of [...WRAPPERS, ...TIME_FORMATS])
    assert.deepEqual(readLog([sample]).times, [SAMPLE_TIME], name);
  for (const { name, sample, groups } of WRAPPERS) {
    const { message, labels } = unwrap(sample);
    assert.equal(message, "ready", name);
    assert.deepEqual(
      labels.map(([label]) => label),
      groups.filter((group) => group !== "time"),
      name,
    );
  }
  for (const { name, sample } of LEVEL_FORMATS) {
    const [line, expectedLevel] = sample;
    assert.equal(messageLevel(line), expectedLevel, name);
  }
  // With three steps open, "next" replaces them all, "close" removes one and "open" adds one.
  for (const { name, sample, action } of STEP_MARKERS)
    assert.equal(
      stepsAfter(["a", "b", "c"], sample).length,
      { next: 1, close: 2, open: 4 }[action],
      name,
    );
});

test("time zones are parsed, and a word after the time is not mistaken for a zone or AM/PM", () => {
  for (const line of [
    "May 14 09:30:07 pmx1 sshd",
    "May 14 09:30:07 pm.example.com sshd",
    "May 14 09:30:07 2031af9c01de sshd",
    "May 14 09:30:07 EST-web sshd",
    "2024-05-14 09:30:07 PM2 log",
    "2024-05-14 09:30:07 -03 degrees",
    "2024-05-14  9:30:07 0 [Note]",
    "2024-05-14 11:30:07.123 CEST [12]",
    "2024-05-14 06:30:07.123 -03 [12]",
    "2024-05-14 17:30:07 UTC+8 x",
    "2024-05-14 06:00:07 GMT-3:30",
    "[ERROR]\t2024-05-14T09:30:07.123Z\tx",
    "[Nest] 12  - 05/14/2024, 9:30:07 AM   ERROR x",
    '{"timeUnixNano":"1715679007000000000"}',
    "Tue May 14 05:30:07 EDT 2024",
    "Tue May 14 2024 11:30:07 GMT+0200 (CEST)",
    "[14-May-2024 11:30:07 Europe/Berlin] PHP",
    "\ufeff2024-05-14 09:30:07 x",
    '{"time":0.031,"timestamp":"2024-05-14T09:30:07Z"}',
    'web-1  | {"ts":1715679007.25}',
    "[pod/a/b] time=3ms ts=2024-05-14T09:30:07Z",
  ])
    assert.deepEqual(readLog([line]).times, [SAMPLE_TIME], line);
  assert.deepEqual(readLog(["2024-05-14 09:30:07 IST x"]).guesses, ["abbreviation"]);
  assert.deepEqual(
    readLog(["a 12 2024_05_14 09.30.07 x"], { layout: "2006_01_02 15.04.05" }).times,
    [SAMPLE_TIME],
  );
  assert.deepEqual(readLog(['db-1  | {"at":{"s":1715679007}}'], { field: "at.s" }).times, [
    SAMPLE_TIME,
  ]);
});

test("other lines determine the day and month order, and a second format is still accepted", () => {
  const days = readLog(["01/04/2024 9:30:07 AM a", "13/04/2024 9:30:07 AM b"]);
  assert.deepEqual([days.times[0], days.guesses], ["2024-04-01T09:30:07", []]);
  assert.deepEqual(readLog(["01/04/2024 9:30:07 AM a"]).guesses, ["day-order"]);
  const notices = new Array<string>(30).fill("2024/05/14 09:00:00 [notice] start");
  for (const line of [
    '::1 - - [14/May/2024:09:30:07 +0000] "GET /"',
    "I0514 09:30:07.1 x",
    '{"ts":1715679007}',
  ])
    assert.equal(readLog([...notices, line]).times.at(-1), SAMPLE_TIME, line);
});

test("the level is detected behind any line prefix and despite colour codes", () => {
  const random = new Random(7);
  const expectedLevelByMessage = {
    '{"msg":"cannot load user info","level":"error"}': "error",
    '{"error":null,"level":"WRN"}': "warn",
    'msg="no debug symbols" level=error': "error",
    "production.ERROR: x": "error",
    "[proxy:error] x": "error",
    "[crit] x": "critical",
    '{"@mt":"no user info","@l":"Error"}': "error",
    '{"@message":"no user info","@level":"warn"}': "warn",
    '{"severity":"ALERT"}': "critical",
    'msg="set \\"x\\" level=info now" level=error': "error",
    'time=1 level=ERROR+2 msg="no info"': "error",
    'lvl=eror msg="no info"': "error",
    "ERRO[0003] no info": "error",
    'May 14 09:30:07 web1 shop[1]: {"msg":"no info","level":"error"}': "error",
    "[09:30:07,123: ERROR/MainProcess] x": "error",
    "<warn>  no info": "warn",
    "sent ALERT <error>0</error> to error/": "",
    '{"msg":"no info","id":1,"level":"error"},': "error",
    "[trace=1f] [ERROR] x": "error",
    "[Debug Worker] WARN x": "warn",
    "[info] got ERROR from x": "info",
    "info: got ERROR from x": "info",
    "GET /a?b=1&result=error HTTP/1.1": "",
    "  0 Warning(s)": "",
    "  2 Error(s)": "error",
    '{"msg":"added the error page","error":null}': "",
    '{"msg":"no info","type":"error"}': "error",
    '{"msg":"no info","error":"refused"}': "error",
    '{"msg":"09:30:07 ERROR x"}': "error",
    "^[[1m^[[91merror[E1]^[[0m: x": "error",
    "SEVERE x": "error",
    "error  | x": "error",
    "a severe case of log.error(x)": "",
  };
  for (const [message, level] of Object.entries(expectedLevelByMessage)) {
    for (const { sample } of WRAPPERS) {
      const line = [...sample.replace("ready", message)]
        .map((char) => (random.int(0, 9) === 0 ? `\x1b[1;31m${char}` : char))
        .join("");
      assert.equal(messageLevel(unwrap(line).message), level, line);
    }
    assert.equal(
      messageLevel(unwrap(JSON.stringify({ log: `${message}\n`, stream: "stdout" })).message),
      level,
    );
  }
});

test("the fast paths for a level field agree with parsing the whole line", () => {
  const random = new Random(3);
  const names = ["level", "level", "lvl", "severity", "ts", "msg", "xlevel"];
  const values = ["info", "ERROR", "wrn", "other", "", "a level=debug b", 'a" level=fatal "'];
  for (let round = 0; round < 2000; round++) {
    const fields = Array.from(
      { length: random.int(1, 4) },
      () => [random.pick(names), random.pick(values)] as const,
    );
    const json = `{${fields.map(([name, value]) => `"${name}":${JSON.stringify(value)}`).join()}}`;
    const logfmt = fields
      .map(([name, value]) => `${name}=${value.includes(" ") ? JSON.stringify(value) : value}`)
      .join(" ");
    // A leading space keeps a line off the fast path.
    for (const line of [json, logfmt])
      assert.equal(messageLevel(line), messageLevel(` ${line}`), line);
    const bounds = new LineBounds();
    bounds.split(utf8(json));
    const { symbols } = new LineLabels().column(utf8(json), bounds);
    // Symbol 0 is the label's name, so symbol 1 is the level, if there is one.
    assert.equal(symbols[1] ?? "", messageLevel(` ${json}`), json);
  }
});

test("CI steps and times in a repeated DST hour do not depend on batching or filtering", () => {
  // On this day, Berlin's clocks went back from 03:00 to 02:00. Lines c and d are in the repeated
  // hour.
  const lines = [
    "2024-10-27 01:50:00 a",
    "[Pipeline] { (Build)",
    "2024-10-27 02:20:00 é",
    "2024-10-27 02:50:00 b",
    "[Pipeline] { (Test)",
    "2024-10-27 02:10:00 c",
    "[Pipeline] // stage",
    "2024-10-27 02:55:00 d",
  ];
  const options = { zone: "Europe/Berlin" };
  const { found } = readLog(lines, options);
  // These rows are lines b, c and d, with their times in UTC.
  assert.deepEqual(
    [3, 5, 7].map((row) => `${found[row]!.time.slice(11)} ${found[row]!.labels}`),
    ["00:50:00 step=Build", "01:10:00 step=Test", "01:55:00 step=Build"],
  );
  const random = new Random(11);
  for (let round = 0; round < 60; round++) {
    // Each bit selects one of the eight lines.
    const mask = random.int(1, 255);
    const isSelected = (row: number) => ((mask >> row) & 1) === 1;
    assert.deepEqual(
      readLog(lines, options, { isSelected, batchLines: random.int(1, 8) }).found,
      found.filter((_, row) => isSelected(row)),
    );
  }
});

test("a timestamp's position is inferred, and dates in messages are ignored", () => {
  for (const format of [
    (time: string, word: string) => `db-0 ${word} ${time} x`,
    (time: string, word: string) => `${[...word].join(" ")} {1} [${time}] x`,
    (time: string, word: string) =>
      `{"a":"${word}","expires":"2020-01-01 00:00:00","b":{"began":"${time}"}}`,
    (time: string, word: string) => `a=${word} created_at=${Date.parse(`${time}Z`)}`,
  ]) {
    const times = ["07", "08", "09"].map((second) => `2024-05-14T09:30:${second}`);
    const lines = times.map((time, row) => format(time, "abc".slice(row)));
    assert.deepEqual(readLog(lines).times, times);
    assert.deepEqual(readLog(lines).guesses, ["position"]);
  }
  // A line without a timestamp gets the reference time of `readLog`.
  for (const lines of [
    ["a", "built on 2024-05-14 09:30:07", "b"],
    ["next run: 2031-05-14 09:30:07"],
    ["-rw-r--r-- 1 a a 5 May 14 09:30 a.txt"],
  ])
    assert.equal(readLog(lines).times[0], "2024-11-01T00:00:00", lines.join());
});

test("a missing year or date is inferred backwards from the last line", async () => {
  const readDates = async (lines: string[], layout?: string) => {
    const bytes = utf8(`${lines.join("\n")}\n`);
    const open = async (start = 0) => {
      let offset = start;
      const readBytes = (into: Uint8Array) => {
        const part = bytes.subarray(offset, offset + into.length);
        into.set(part);
        offset += part.length;
        return part.length;
      };
      return { read: readBytes, close() {} };
    };
    const file = {
      name: "a",
      modifiedMs: Date.parse("2025-03-01T11:00Z"),
      size: bytes.length,
      open,
      openAt: open,
    };
    const reader = await LogReader.open(file, { zone: "UTC", layout, bufferBytes: 40 });
    const dates: string[] = [];
    const bounds = new LineBounds();
    for (let text = await reader.next(); text !== undefined; text = await reader.next()) {
      bounds.split(text);
      const times = new BigInt64Array(bounds.count);
      new LineTimestamper(reader.timestamper.state).fill(text, bounds, times);
      for (const time of times)
        dates.push(new Date(Number(time / 1_000_000n)).toISOString().slice(2, 10));
    }
    return dates.join(" ");
  };
  const syslog = (...days: string[]) => readDates(days.map((day) => `${day} 10:00:00 x`));
  assert.equal(
    await syslog("Feb  1", "Jun  1", "Nov  1", "Feb  2"),
    "24-02-01 24-06-01 24-11-01 25-02-02",
  );
  // A host may be switched off for most of a year.
  assert.equal(
    await syslog("Jan  1", "Apr  1", "Dec  1", "Feb  2"),
    "24-01-01 24-04-01 24-12-01 25-02-02",
  );
  // A burst at the start of a large file says nothing about its length.
  const days = ["Feb  1", "Jun  1", "Nov  1", "Feb  2"];
  const large = days.flatMap((day) => Array(600).fill(`${day} 10:00:00 ${"x".repeat(500)}`));
  assert.match(await readDates(large), /^24-02-01 .* 25-02-02$/);
  // Rotated files that were concatenated newest first.
  assert.equal(await syslog("Feb 20", "Jan  2", "Dec  1"), "25-02-20 25-01-02 24-12-01");
  // Times without a date. The line at 23:59:59 is slightly out of order, and belongs to the day
  // before its neighbours.
  assert.equal(
    await readDates(
      ["22:00:00", "09:00:00", "23:59:58", "00:00:01", "23:59:59", "08:00:00"],
      "15:04:05",
    ),
    "25-02-27 25-02-28 25-02-28 25-03-01 25-02-28 25-03-01",
  );
});
