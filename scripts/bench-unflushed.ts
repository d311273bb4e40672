/**
 * The benchmark's questions while its load is not flushed, as the last hour mostly is not: without skip files, and with
 * those that the first query has had made.
 *
 *   bun scripts/bench-unflushed.ts
 */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BENCH_FOLDER } from "./bench/folder.ts";
import { makeLoad, postLoad } from "./bench/load.ts";
import { idle, type Measures, measureQuestions } from "./bench/measure.ts";
import { QUESTIONS } from "./bench/questions.ts";
import { startLokits } from "./bench/subjects.ts";
import { yardsticks } from "./bench/yardsticks.ts";

const RUNS = 5;
const [load, folder] = [join(BENCH_FOLDER, "load"), join(BENCH_FOLDER, "unflushed")];
mkdirSync(BENCH_FOLDER, { recursive: true });
await makeLoad(load);

const columns = [await measure(false), await measure(true)];
console.log("| wall ms | `skip_files: false` | with skip files |\n|---|---|---|");
for (const name of Object.keys(columns[0]!))
  console.log(`| ${name} | ${columns.map((own) => own[name]!.value.toFixed(0)).join(" | ")} |`);

async function measure(skips: boolean): Promise<Measures> {
  rmSync(folder, { recursive: true, force: true });
  const subject = await startLokits(folder, [`-store.skip-files=${skips}`]);
  try {
    await postLoad(load, subject.pushUrl);
    await subject.ask(QUESTIONS[0]!);
    await idle(subject.pid);
    return { ...(await measureQuestions(subject, RUNS)), ...yardsticks(load) };
  } finally {
    await subject.stop();
    rmSync(folder, { recursive: true });
  }
}
