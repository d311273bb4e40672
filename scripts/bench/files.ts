/**
 * Compares lokits with `rg`, `zgrep` and `lnav -n` on 100 MB of text. Prints peak memory and the
 * best wall and CPU time of several runs. The start-up time of lokits is measured on a tiny file
 * and subtracted.
 *
 * Usage: bun scripts/bench/files.ts [--runs N] [--keep]
 */

import {
  closeSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { bun, program } from "../../cmd/program.mjs";
import { Random } from "../../core/sim/random.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "5" },
    keep: { type: "boolean", default: false },
    // Internal: a child process writes the files, because this process's memory would count toward
    // every later child.
    write: { type: "string" },
  },
});
/** This many lines make about 100 MB. */
const LINES = 917_000;
const folder = values.write ?? mkdtempSync(join(tmpdir(), "lokits-files-"));
const largeLog = join(folder, "app.log");
const tinyLog = join(folder, "small.log");
const gzippedLog = join(folder, "app.log.gz");

if (values.write !== undefined) {
  writeLog(largeLog, LINES);
  writeLog(tinyLog, 5);
  writeFileSync(gzippedLog, gzipSync(readFileSync(largeLog), { level: 6 }));
  process.exit(0);
}
Bun.spawnSync([process.execPath, import.meta.path, "--write", folder]);

// Like npx, this runs the bundle if it is up to date.
const buildCommand = (...args: string[]) => [bun(), program(["query"]), "query", ...args, "-q"];
const COUNT_QUERY = "sum by (level) (count_over_time({} | logfmt [1m]))";
const CASES: readonly (readonly [
  name: string,
  lokitsCommand: (path: string) => string[],
  otherCommand: string[],
])[] = [
  ["a count", (path) => buildCommand("-c", "timeout", path), ["rg", "-c", "timeout", largeLog]],
  [
    "a count, -i",
    (path) => buildCommand("-ci", "timeout", path),
    ["rg", "-ci", "timeout", largeLog],
  ],
  [
    "a literal",
    (path) => buildCommand("payment refused", path),
    ["rg", "payment refused", largeLog],
  ],
  [
    "(?i)error.*timeout",
    (path) => buildCommand('|~ "(?i)error.*timeout"', path, "-o", "raw"),
    ["rg", "(?i)error.*timeout", largeLog],
  ],
  [
    "user=[0-9]+ .* 50[03]",
    (path) => buildCommand('|~ "user=[0-9]+ .* 50[03]"', path, "-o", "raw"),
    ["rg", "user=[0-9]+ .* 50[03]", largeLog],
  ],
  [
    "a literal, gzip",
    (path) => buildCommand("payment refused", path),
    ["zgrep", "payment refused", gzippedLog],
  ],
  [
    "lines by level and minute",
    (path) => buildCommand(COUNT_QUERY, path, "-o", "jsonl"),
    ["lnav", "-n", "-c", ";select log_level, count(*) from all_logs group by log_level", largeLog],
  ],
];

console.log("| search | lokits: wall, CPU, memory | compared with |\n|---|---|---|");
for (const [name, lokitsCommand, otherCommand] of CASES) {
  const path = name.endsWith("gzip") ? gzippedLog : largeLog;
  const startup = measure(lokitsCommand(tinyLog));
  const whole = measure(lokitsCommand(path));
  const withoutStartup = {
    ...whole!,
    wall: whole!.wall - startup!.wall,
    cpu: whole!.cpu - startup!.cpu,
  };
  const other = measure(otherCommand);
  console.log(
    `| ${name} | ${formatMeasurement(withoutStartup)} | ${other === undefined ? "not installed" : `${otherCommand[0]}: ${formatMeasurement(other)}`} |`,
  );
}
if (values.keep) console.log(`files kept in ${folder}`);
else rmSync(folder, { recursive: true });

/** Times are in seconds, and `memory` is the peak resident size. */
interface Measurement {
  readonly wall: number;
  readonly cpu: number;
  readonly memory: number;
}

/** Returns undefined if the program is not installed. */
function measure([command, ...args]: string[]): Measurement | undefined {
  const runs: Measurement[] = [];
  for (let run = 0; run < Number(values.runs); run++) {
    const startMs = performance.now();
    const { resourceUsage, success } = runIfInstalled(command!, args);
    if (!success && resourceUsage === undefined) return undefined;
    const { cpuTime, maxRSS } = resourceUsage!;
    runs.push({
      wall: (performance.now() - startMs) / 1000,
      cpu: Number(cpuTime.total) / 1e6,
      memory: maxRSS / 2 ** 20,
    });
  }
  const least = (pick: (run: Measurement) => number) => Math.min(...runs.map(pick));
  const memory = Math.max(...runs.map((run) => run.memory));
  return { wall: least((run) => run.wall), cpu: least((run) => run.cpu), memory };
}

function runIfInstalled(command: string, args: string[]) {
  if (Bun.which(command) === null) return { success: false, resourceUsage: undefined };
  return Bun.spawnSync([command, ...args], { stdin: "ignore", stdout: "ignore", stderr: "ignore" });
}

function formatMeasurement({ wall, cpu, memory }: Measurement): string {
  return `${wall.toFixed(2)} s, ${cpu.toFixed(2)} s, ${memory.toFixed(0)} MB`;
}

function writeLog(path: string, lines: number): void {
  const random = new Random(7);
  const levels = [
    "info",
    "info",
    "info",
    "info",
    "info",
    "info",
    "warn",
    "error",
    "debug",
    "debug",
  ];
  const texts = ["request done", "cache miss", "connected to db", "retry after timeout", "paid"];
  const target = openSync(path, "w");
  let ms = Date.parse("2026-12-18T00:00:00Z");
  let buffered = [] as string[];
  for (let line = 0; line < lines; line++) {
    ms += random.int(0, 180);
    const level = random.pick(levels);
    const status = random.int(0, 40) === 0 ? 503 : 200;
    const fields = `level=${level} user=${random.int(1, 99_999)} path=/api/v1/items/${random.int(1, 9999)}`;
    buffered.push(
      `${new Date(ms).toISOString()} ${fields} status=${status} took=${random.int(1, 900)}ms msg="${random.pick(texts)}"\n`,
    );
    if (buffered.length < 10_000 && line < lines - 1) continue;
    writeSync(target, buffered.join(""));
    buffered = [];
  }
  closeSync(target);
}
