/** A run of the benchmark as a table, beside the goals and the run before it. */
import { scaled, verdictOf } from "./goals.ts";
import { LOKI } from "./loki.ts";
import type { Measure, Measures } from "./measure.ts";
import { QUESTIONS } from "./questions.ts";
import { stolenText } from "./stolen.ts";

export interface Run {
  readonly at: string;
  readonly commit: string;
  readonly machine: string;
  /** See stolen.ts. */
  readonly stolen?: number;
  readonly subjects: Readonly<Record<string, Measures>>;
}

const TITLES: Readonly<Record<string, string>> = {
  ingest: "ingest, s",
  memory: "memory at most, MB",
  stored: "stored, MB",
  zstd: "`zstd -dc` of the lines",
  grep: "`grep -c` over them",
};

/** A change that is no more than noise. */
const SAME = 0.15;

export function* tableOf(run: Run, before: Run | undefined): Generator<string> {
  const names = Object.keys(run.subjects);
  const own = run.subjects["lokits"] ?? run.subjects[names[0]!]!;
  const lokits = before?.subjects["lokits"];
  const past = lokits?.["zstd"] && lokits;
  const heads = [...names, ...LOKI.names, "lokits' goal", "first run", "read by lokits"];
  if (past) heads.push("run before");
  yield `| wall ms (CPU ms) unless said | ${heads.join(" | ")} |`;
  yield `|---|${"---|".repeat(heads.length)}`;
  for (const [name, measure] of Object.entries(own)) {
    const cells = names.map((subject) => textOf(name, run.subjects[subject]![name]));
    cells.push(...(LOKI.figures[name] ?? LOKI.names.map(() => "–")));
    cells.push(verdictOf(name, own), measure.firstMs?.toFixed(0) ?? "", readsOf(measure));
    if (past) cells.push(changeOf(name, own, past));
    yield `| ${TITLES[name] ?? name} | ${cells.join(" | ")} |`;
  }
  yield "";
  yield `${run.machine}, ${run.commit}, ${run.at}. Goals and changes are in the time that zstd took beside each row.`;
  if (run.stolen !== undefined) yield `In this run ${stolenText(run.stolen)}.`;
  if (before !== undefined) yield `The run before: ${before.commit}, ${before.at}.`;
  if (!("VictoriaLogs" in run.subjects)) return;
  const easier = QUESTIONS.flatMap(({ name, note }) => (note ? [`${name} ${note}`] : []));
  yield `VictoriaLogs was asked for less: ${easier.join(", ")}.`;
}

function textOf(name: string, measure: Measure | undefined): string {
  if (measure === undefined) return "–";
  const { value, cpuMs } = measure;
  if (name === "ingest")
    return `${(value / 1000).toFixed(1)} (${((cpuMs ?? 0) / 1000).toFixed(1)})`;
  if (name === "memory" || name === "stored") return (value / 1e6).toFixed(0);
  const wall = value.toFixed(value < 10 ? 1 : 0);
  return cpuMs === undefined ? wall : `${wall} (${cpuMs})`;
}

function readsOf({ reads }: Measure): string {
  if (reads === undefined) return "";
  const { bytes, blocks, skipped } = reads;
  return `${(bytes / 1e6).toFixed(1)} MB, ${blocks} of ${blocks + skipped} blocks`;
}

function changeOf(name: string, now: Measures, past: Measures): string {
  if (past[name] === undefined) return "new";
  const change = scaled(name, now) / scaled(name, past) - 1;
  if (Math.abs(change) < SAME) return "same";
  return `${change > 0 ? "+" : "−"}${Math.abs(100 * change).toFixed(0)} %`;
}
