/**
 * Searching and counting 100 MB of plain text, beside `rg`, `zgrep` and `lnav -n` where they are installed. Prints the
 * least of several runs: wall and processor seconds without the program's start, and the most memory. `--runs N`, `--keep`.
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
    // For the process that writes the files: what it holds would count as memory of all that start after it.
    write: { type: "string" },
  },
});
const LINES = 917_000;
const folder = values.write ?? mkdtempSync(join(tmpdir(), "lokits-files-"));
const [log, small, packed] = ["app.log", "small.log", "app.log.gz"].map((name) =>
  join(folder, name),
);

if (values.write !== undefined) {
  writeLog(log!, LINES);
  writeLog(small!, 5);
  writeFileSync(packed!, gzipSync(readFileSync(log!), { level: 6 }));
  process.exit(0);
}
Bun.spawnSync([process.execPath, import.meta.path, "--write", folder]);

// As npx starts it: the bundle where it is as new as the sources.
const own = (...args: string[]) => [bun(), program(["query"]), "query", ...args, "-q"];
const COUNT = "sum by (level) (count_over_time({} | logfmt [1m]))";
const CASES: readonly (readonly [
  name: string,
  ours: (path: string) => string[],
  peer: string[],
])[] = [
  ["a count", (path) => own("-c", "timeout", path), ["rg", "-c", "timeout", log!]],
  ["a count, -i", (path) => own("-ci", "timeout", path), ["rg", "-ci", "timeout", log!]],
  ["a literal", (path) => own("payment refused", path), ["rg", "payment refused", log!]],
  [
    "(?i)error.*timeout",
    (path) => own('|~ "(?i)error.*timeout"', path, "-o", "raw"),
    ["rg", "(?i)error.*timeout", log!],
  ],
  [
    "user=[0-9]+ .* 50[03]",
    (path) => own('|~ "user=[0-9]+ .* 50[03]"', path, "-o", "raw"),
    ["rg", "user=[0-9]+ .* 50[03]", log!],
  ],
  [
    "a literal, gzip",
    (path) => own("payment refused", path),
    ["zgrep", "payment refused", packed!],
  ],
  [
    "lines by level and minute",
    (path) => own(COUNT, path, "-o", "jsonl"),
    ["lnav", "-n", "-c", ";select log_level, count(*) from all_logs group by log_level", log!],
  ],
];

console.log("| search | lokits: wall, CPU, memory | beside it |\n|---|---|---|");
for (const [name, ours, peer] of CASES) {
  const path = name.endsWith("gzip") ? packed! : log!;
  const start = measure(ours(small!));
  const whole = measure(ours(path));
  const net = { ...whole!, wall: whole!.wall - start!.wall, cpu: whole!.cpu - start!.cpu };
  const other = measure(peer);
  console.log(
    `| ${name} | ${print(net)} | ${other === undefined ? "not installed" : `${peer[0]}: ${print(other)}`} |`,
  );
}
if (values.keep) console.log(`files kept in ${folder}`);
else rmSync(folder, { recursive: true });

interface Measure {
  readonly wall: number;
  readonly cpu: number;
  readonly memory: number;
}

/** Undefined where the program is not there. */
function measure([command, ...args]: string[]): Measure | undefined {
  const runs: Measure[] = [];
  for (let run = 0; run < Number(values.runs); run++) {
    const began = performance.now();
    const { resourceUsage, success } = started(command!, args);
    if (!success && resourceUsage === undefined) return undefined;
    const { cpuTime, maxRSS } = resourceUsage!;
    runs.push({
      wall: (performance.now() - began) / 1000,
      cpu: Number(cpuTime.total) / 1e6,
      memory: maxRSS / 2 ** 20,
    });
  }
  const least = (pick: (run: Measure) => number) => Math.min(...runs.map(pick));
  const memory = Math.max(...runs.map((run) => run.memory));
  return { wall: least((run) => run.wall), cpu: least((run) => run.cpu), memory };
}

function started(command: string, args: string[]) {
  if (Bun.which(command) === null) return { success: false, resourceUsage: undefined };
  return Bun.spawnSync([command, ...args], { stdin: "ignore", stdout: "ignore", stderr: "ignore" });
}

function print({ wall, cpu, memory }: Measure): string {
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
  let held = [] as string[];
  for (let line = 0; line < lines; line++) {
    ms += random.int(0, 180);
    const level = random.pick(levels);
    const status = random.int(0, 40) === 0 ? 503 : 200;
    const fields = `level=${level} user=${random.int(1, 99_999)} path=/api/v1/items/${random.int(1, 9999)}`;
    held.push(
      `${new Date(ms).toISOString()} ${fields} status=${status} took=${random.int(1, 900)}ms msg="${random.pick(texts)}"\n`,
    );
    if (held.length < 10_000 && line < lines - 1) continue;
    writeSync(target, held.join(""));
    held = [];
  }
  closeSync(target);
}
