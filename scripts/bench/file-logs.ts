/**
 * Writes the logs of the file benchmark into the working directory: the same records as JSON and as
 * logfmt. It is a program of its own, because the memory that it takes would count toward the peak
 * of every search. Its arguments are a seed and the megabytes of JSON.
 */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { Random } from "../../core/lib/bytes/random.ts";

const LINES_PER_WRITE = 5000;

const random = new Random(Number(process.argv[2]));
let timeMs = Date.UTC(2026, 5, 1, 1);
for (let written = 0; written < 1e6 * Number(process.argv[3]);) {
  const records = Array.from({ length: LINES_PER_WRITE }, () =>
    generateRecord(random, (timeMs += random.int(0, 40))),
  );
  const json = records.map((record) => `${JSON.stringify(record)}\n`).join("");
  const logfmt = records.map(
    ({ ts, level, path, status, ms, msg }) =>
      `${ts} level=${level} path=${path} status=${status} took=${ms}ms msg=${JSON.stringify(msg)}\n`,
  );
  appendFileSync("app.jsonl", json);
  appendFileSync("app.log", logfmt.join(""));
  if (written === 0) writeFileSync("tiny.log", logfmt.slice(0, 5).join(""));
  written += json.length;
}
writeFileSync("app.log.gz", gzipSync(readFileSync("app.log")));

function generateRecord(random: Random, timeMs: number) {
  const { level, messages } = generateEvent(random);
  return {
    ts: new Date(timeMs).toISOString(),
    level,
    msg: random.pick(messages),
    path: `/api/${random.pick(["users", "orders", "cart"])}/${random.int(0, 9999)}`,
    status: random.pick(level === "error" ? [500, 502, 503] : [200, 200, 200, 201, 304, 404]),
    ms: random.int(0, 900),
    id: random.int(0, 2 ** 32).toString(16),
  };
}

/** Returns a level and messages that suit it. Of all lines, 2 % are errors and 5 % warnings. */
function generateEvent(random: Random) {
  const percentile = random.int(0, 100);
  if (percentile < 2) {
    const timeout = `Timeout after ${random.int(0, 12_000)}ms`;
    const failure = `query "q${random.int(0, 50)}" failed`;
    return { level: "error", messages: [timeout, "connection refused", failure] };
  }
  if (percentile < 7)
    return { level: "warn", messages: [`retry after ${random.int(0, 900)}ms`, "slow request"] };
  const signIn = `user ${random.int(0, 9999)} signed in`;
  const messages = ["request done", "request done", "cache hit", signIn];
  return { level: percentile < 20 ? "debug" : "info", messages };
}
