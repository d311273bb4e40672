/** Measures one program: the load, what it takes of memory, and the questions. */
import { postLoad } from "./load.ts";
import { QUESTIONS } from "./questions.ts";
import { cpuMs, peakBytes, type Reads, type Subject, sizeOf } from "./subjects.ts";

export interface Measure {
  /** Wall milliseconds; bytes of `stored` and `memory`. */
  readonly value: number;
  readonly cpuMs?: number;
  /** Of the run that is not counted, in which files are read, threads start and code is compiled. */
  readonly firstMs?: number;
  readonly values?: number;
  readonly reads?: Reads;
  /** The yardstick beside it: a shared machine's speed changes within a run. Of one before and one after the shorter, which flatters less. */
  readonly zstdMs?: number;
}

export type Measures = Record<string, Measure>;

const STILL_MS = 3000;
const SETTLED_MS_MAX = 300_000;

export async function measureIngest(
  subject: Subject,
  load: string,
  yardstick: () => number,
): Promise<Measures> {
  const first = yardstick();
  const before = cpuMs(subject.pid);
  const seconds = await postLoad(load, subject.pushUrl);
  const ingest = { value: 1000 * seconds, cpuMs: cpuMs(subject.pid) - before };
  await subject.flush();
  await settled(subject.folder);
  subject.complete();
  const zstdMs = Math.min(first, yardstick());
  return { ingest: { ...ingest, zstdMs }, memory: { value: peakBytes(subject.pid) } };
}

/** Of each question the medians of so many runs, behind one that is not counted. */
export async function measureQuestions(
  subject: Subject,
  runs: number,
  yardstick?: () => number,
): Promise<Measures> {
  const measures: Measures = {};
  let before = yardstick?.();
  for (const question of QUESTIONS) {
    const wall: number[] = [];
    const used: number[] = [];
    const begun = performance.now();
    let text = await subject.ask(question);
    const firstMs = performance.now() - begun;
    for (let run = 0; run < runs; run++) {
      const [cpu, started] = [cpuMs(subject.pid), performance.now()];
      text = await subject.ask(question);
      wall.push(performance.now() - started);
      // The kernel counts processor time in hundredths of a second, and the end of the work comes late.
      await pause(30);
      used.push(cpuMs(subject.pid) - cpu);
    }
    const after = yardstick?.();
    measures[question.name] = {
      value: median(wall),
      cpuMs: median(used),
      firstMs,
      ...subject.read(text),
      ...(before && after && { zstdMs: Math.min(before, after) }),
    };
    before = after;
  }
  return measures;
}

export function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!;
}

/** Until its folder stays as large as it is: what is written behind is no part of the questions. */
async function settled(folder: string): Promise<void> {
  let size = -1;
  const started = performance.now();
  for (let stillMs = 0; stillMs < STILL_MS; stillMs += 500) {
    await pause(500);
    const now = sizeOf(folder);
    if (now !== size) stillMs = 0;
    size = now;
    if (performance.now() - started > SETTLED_MS_MAX)
      throw new Error(`${folder} still changes after ${SETTLED_MS_MAX / 1000} s`);
  }
}

/** Until a process has used less than a tenth of a core for some seconds. */
export async function idle(pid: number): Promise<void> {
  for (let waitedMs = 0; waitedMs < SETTLED_MS_MAX; waitedMs += STILL_MS) {
    const before = cpuMs(pid);
    await pause(STILL_MS);
    if (cpuMs(pid) - before < STILL_MS / 10) return;
  }
  throw new Error(`process ${pid} still works after ${SETTLED_MS_MAX / 1000} s`);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
