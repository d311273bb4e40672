/**
 * The `--resume` file, in which long commands such as `lokits compact verify` save their progress,
 * so that an interrupted run can continue. The file also records which job it belongs to, so that
 * it is never applied to another bucket or to other options.
 */
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { UsageError } from "../../terminal/flags.ts";

/** Identifies a job by its subcommand, its bucket and the options that affect the outcome. */
export type JobIdentity = Readonly<Record<string, unknown>>;

export class ResumeFile<State> {
  readonly #path: string | undefined;
  readonly #job: JobIdentity;
  #lastSave: Promise<void> = Promise.resolve();

  /** Without a path, nothing is saved. */
  constructor(path: string | undefined, job: JobIdentity) {
    this.#path = path;
    this.#job = job;
  }

  /**
   * Returns the saved progress, or undefined if there is none. Throws if the file belongs to
   * another job, or if a test write fails, so that the job does not start without being able to
   * save.
   */
  async load(): Promise<State | undefined> {
    if (this.#path === undefined) return undefined;
    await writeFile(`${this.#path}.partial`, "").catch((cause: Error) => {
      throw new Error(`--resume cannot be written: ${cause.message}`, { cause });
    });
    await rm(`${this.#path}.partial`);
    const text = await readFile(this.#path, "utf8").catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return undefined;
      throw error;
    });
    if (text === undefined) return undefined;
    const { work: savedJob, state } = parseResumeFile(this.#path, text);
    const saved = JSON.stringify(savedJob);
    const current = JSON.stringify(this.#job);
    if (saved !== current)
      throw new UsageError(
        `--resume ${this.#path} belongs to another job: ${saved}, not ${current}`,
      );
    return state as State;
  }

  /** Replaces the file atomically. Concurrent calls are written in order. */
  save(state: State): Promise<void> {
    if (this.#path === undefined) return Promise.resolve();
    const path = this.#path;
    const text = JSON.stringify({ work: this.#job, state });
    this.#lastSave = this.#lastSave.then(async () => {
      await writeFile(`${path}.partial`, text);
      await rename(`${path}.partial`, path);
    });
    return this.#lastSave;
  }

  /** Removes the file once the job is complete. */
  async remove(): Promise<void> {
    await this.#lastSave;
    if (this.#path !== undefined) await rm(this.#path, { force: true });
  }
}

function parseResumeFile(path: string, text: string): { work: unknown; state: unknown } {
  try {
    const json: unknown = JSON.parse(text);
    if (typeof json === "object" && json !== null && "work" in json && "state" in json) return json;
  } catch {
    // The error is thrown below.
  }
  throw new UsageError(`--resume ${path} is not a resume file`);
}
