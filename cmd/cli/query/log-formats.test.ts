/**
 * Tests that `lokits query` finds the timestamps in common log formats without being told the
 * format. For each one, it generates 1,000 lines across four rotated files, two of them compressed,
 * and checks the timestamps, the order and the hourly counts.
 */
import assert from "node:assert/strict";
import { utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { Random } from "../../../core/sim/random.ts";
import { queryInputFiles } from "../../query/files/file-query.ts";
import { openFiles } from "../../query/files/input-files.ts";
import type { UserQuery } from "../../query/user-query.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import { inFolder } from "../../testing/process.ts";

const START = Date.parse("2026-03-14T21:30:00Z");
const LINES = 1000;
const HOUR = 3_600_000;

const pad = (value: number, size = 2) => String(value).padStart(size, "0");
const MONTHS = ["Jan", "Feb", "Mar", "Apr"];

interface DateParts {
  readonly ms: number;
  readonly date: string;
  readonly time: string;
  readonly day: number;
  readonly month: string;
}

function toDateParts(ms: number): DateParts {
  const iso = new Date(ms).toISOString();
  const month = MONTHS[Number(iso.slice(5, 7)) - 1]!;
  return {
    ms,
    date: iso.slice(0, 10),
    time: iso.slice(11, 19),
    day: Number(iso.slice(8, 10)),
    month,
  };
}

/**
 * Each format's timestamp precision in milliseconds, and its line generator. The dates in 2031 are
 * decoys that must not be taken as the timestamp.
 */
const FORMATS: Readonly<
  Record<string, { precisionMs: number; formatLine: (stamp: DateParts, n: number) => string }>
> = {
  syslog: {
    precisionMs: 1000,
    formatLine: (stamp, n) =>
      `${stamp.month} ${String(stamp.day).padStart(2)} ${stamp.time} web1 app[7]: line ${n}`,
  },
  nginx: {
    precisionMs: 1000,
    formatLine: (stamp, n) =>
      `10.0.0.${n % 250} - - [${pad(stamp.day)}/${stamp.month}/2026:${stamp.time} +0000] "GET /${n} HTTP/1.1" 200 5`,
  },
  json: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      JSON.stringify({ level: "info", time: new Date(stamp.ms).toISOString(), n }),
  },
  logfmt: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      `level=info ts=${new Date(stamp.ms).toISOString()} n=${n} until="2031-01-01 00:00:00"`,
  },
  docker: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      JSON.stringify({ log: `line ${n}\n`, time: new Date(stamp.ms).toISOString() }),
  },
  journald: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      JSON.stringify({ __REALTIME_TIMESTAMP: `${stamp.ms}000`, MESSAGE: `${n}` }),
  },
  log4j: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      `${stamp.date} ${stamp.time},${pad(stamp.ms % 1000, 3)} INFO  [main] c.e.Shop - line ${n}`,
  },
  go: {
    precisionMs: 1000,
    formatLine: (stamp, n) =>
      `${stamp.date.replaceAll("-", "/")} ${stamp.time} line ${n} of 2031-01-01T00:00:00Z`,
  },
  klog: {
    precisionMs: 1,
    formatLine: (stamp, n) =>
      `I${pad(MONTHS.indexOf(stamp.month) + 1)}${pad(stamp.day)} ${stamp.time}.${pad(stamp.ms % 1000, 3)}000    1 x.go:${n}] line`,
  },
  epoch: {
    precisionMs: 1,
    formatLine: (stamp, n) => `${Math.floor(stamp.ms / 1000)}.${pad(stamp.ms % 1000, 3)} line ${n}`,
  },
  csv: {
    precisionMs: 1000,
    formatLine: (stamp, n) => `${n};info;${stamp.date} ${stamp.time};"line; ${n}"`,
  },
};

const UNLIMITED_QUERY: UserQuery = {
  text: '{filename=~".+"}',
  start: undefined,
  end: undefined,
  instantTime: undefined,
  step: undefined,
  interval: 0n,
  limit: Number.POSITIVE_INFINITY,
  batch: 1000,
  direction: "forward",
  isLast: true,
  around: undefined,
  explain: undefined,
};
const OPTIONS = { zone: "UTC", numbered: false, onNote: assert.fail };

test("every format yields correct timestamps, order across rotated files and hourly counts", async () => {
  for (const [seed, [format, { precisionMs, formatLine }]] of Object.entries(FORMATS).entries()) {
    const random = new Random(seed + 1);
    let ms = START;
    const generated = Array.from({ length: LINES }, (_, n) => {
      // Some lines share a timestamp.
      ms += random.int(0, 3) === 0 ? 0 : random.int(1, 60_000);
      const truncatedMs = ms - (ms % precisionMs);
      return { ms: truncatedMs, line: formatLine(toDateParts(truncatedMs), n) };
    });
    await inFolder(async (folder) => {
      const paths = ["app.log", "app.log.1", "app.log.2.gz", "app.log.3.zst"].map((name) =>
        join(folder, name),
      );
      const headerLines = format === "csv" ? ["n;level;time;text"] : [];
      const fileBoundaries = [
        0,
        random.int(1, 300),
        random.int(301, 600),
        random.int(601, 900),
        LINES,
      ];
      const encoders = [Buffer.from, Buffer.from, gzipSync, zstdCompressSync] as const;
      for (const [index, path] of paths.entries()) {
        // The paths are listed newest first, so they take the ranges in reverse order.
        const from = fileBoundaries[3 - index]!;
        const end = fileBoundaries[4 - index]!;
        const text = [
          ...headerLines,
          ...generated.slice(from, end).map(({ line }) => line),
          "",
        ].join("\n");
        writeFileSync(path, encoders[index]!(text));
        // Formats without a year take it from the modification time.
        const modified = new Date(generated[end - 1]!.ms);
        utimesSync(path, modified, modified);
      }
      const openInRandomOrder = () =>
        openFiles(
          paths.toSorted(() => random.fraction() - 0.5),
          {
            labels: [],
            zone: "UTC",
            onReadError: assert.fail,
            onNote: assert.fail,
          },
        );
      const response = await queryInputFiles(UNLIMITED_QUERY, await openInRandomOrder(), OPTIONS);
      assert.equal(response.kind, "lines");
      const found: OutputEntry[] = [];
      for await (const batch of response.kind === "lines" ? response.lines : [])
        found.push(...batch.filter(({ line }) => !headerLines.includes(line)));
      assert.deepEqual(
        found.map(({ time, line }) => [Number(time / 1_000_000n), line]),
        generated.map(({ ms, line }) => [ms, line]),
        format,
      );
      const counted = await queryInputFiles(
        { ...UNLIMITED_QUERY, text: 'sum(count_over_time({filename=~".+"} != "level;time" [1h]))' },
        await openInRandomOrder(),
        OPTIONS,
      );
      assert.ok(counted.kind === "metric" && counted.result.kind === "matrix");
      const expected = new Map<number, number>();
      for (const { ms } of generated) {
        // A point counts the lines after the previous point, up to and including its own timestamp.
        const point = Math.ceil(ms / HOUR) * HOUR;
        expected.set(point, (expected.get(point) ?? 0) + 1);
      }
      const [series] = counted.result.series;
      assert.deepEqual(
        new Map(series!.times.map((time, index) => [time, series!.values[index]])),
        expected,
        format,
      );
    });
  }
});
