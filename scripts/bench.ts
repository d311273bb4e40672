/**
 * `npm run bench`: the same load and the same questions for lokits and, where a program `victoria-logs` is on the PATH, for that,
 * in one run, with yardsticks to compare machines by. Everything lies in one folder; lokits' data stay there for `profile.ts`.
 *
 *   --runs N        of each question, 5 unless given
 *   --only NAME     lokits or VictoriaLogs alone
 *   --lines N       of the load; others than 1,500,000 are for trying things out
 *   --folder DIR    where load, data and results lie
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BENCH_FOLDER, DATA } from "./bench/folder.ts";
import { LOAD, makeLoad } from "./bench/load.ts";
import { type Measures, measureIngest, measureQuestions } from "./bench/measure.ts";
import { type Run, tableOf } from "./bench/report.ts";
import { stolenMeter } from "./bench/stolen.ts";
import { sizeOf, startLokits, startVictoriaLogs } from "./bench/subjects.ts";
import { medians, yardsticks, zstdMs } from "./bench/yardsticks.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "5" },
    only: { type: "string", default: "" },
    lines: { type: "string", default: String(LOAD.lines) },
    folder: { type: "string", default: BENCH_FOLDER },
  },
});
const lines = Number(values.lines);
const size = lines === LOAD.lines ? "" : `-${lines}`;
const load = join(values.folder, `load${size}`);
const results = join(values.folder, `run${size}.json`);
mkdirSync(values.folder, { recursive: true });
await makeLoad(load, { ...LOAD, lines });

const stolen = stolenMeter();
const subjects: Record<string, Measures> = {};
for (const [name, start] of [
  ["lokits", startLokits],
  ["VictoriaLogs", startVictoriaLogs],
] as const) {
  if (values.only !== "" && values.only !== name) continue;
  const folder = join(values.folder, name === "lokits" ? DATA : name);
  rmSync(folder, { recursive: true, force: true });
  const subject = await start(folder);
  if (subject === undefined) {
    console.error(`${name} is left out: there is no such program on the PATH`);
    continue;
  }
  try {
    // Beside each program its own: another may have had the machine to itself.
    const sticks = [yardsticks(load)];
    const ingest = await measureIngest(subject, load, () => zstdMs(load));
    sticks.push(yardsticks(load));
    const questions = await measureQuestions(subject, Number(values.runs), () => zstdMs(load));
    sticks.push(yardsticks(load));
    // What is in memory until then is on disk now.
    await subject.stop();
    const stored = { value: sizeOf(subject.folder) };
    subjects[name] = { ...ingest, stored, ...questions, ...medians(sticks) };
  } finally {
    await subject.stop();
  }
}

const run: Run = {
  at: new Date().toISOString().slice(0, 16),
  commit: spawnSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" }).stdout.trim(),
  machine: `${cpus().length} × ${cpus()[0]?.model ?? "unknown"}`,
  stolen: stolen(),
  subjects,
};
const before = existsSync(results) ? (JSON.parse(readFileSync(results, "utf8")) as Run) : undefined;
writeFileSync(results, JSON.stringify(run, null, 1));
console.log([...tableOf(run, before)].join("\n"));
console.log(`Written to ${results}`);
