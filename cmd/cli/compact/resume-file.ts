/** The `--resume` file: JSON that identifies a long-running job and records its progress. */
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { UsageError } from "../../terminal/flags.ts";

/** Identifies a job by its subcommand, its bucket and the options that affect the outcome. */
export type JobIdentity = Readonly<Record<string, unknown>>;

export class ResumeFile<State> {
  readonly #path: string | undefined;
  readonly #work: JobIdentity;
  #saving: Promise<void> = Promise.resolve();

  /** Without a path, nothing is saved. */
  constructor(path: string | undefined, work: JobIdentity) {
    this.#path = path;
    this.#work = work;
  }

  /** Returns undefined if the file does not exist. Throws early if it is not writable. */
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
    const { work, state } = parse(this.#path, text);
    const saved = JSON.stringify(work);
    const current = JSON.stringify(this.#work);
    if (saved !== current)
      throw new UsageError(
        `--resume ${this.#path} belongs to another job: ${saved}, not ${current}`,
      );
    return state as State;
  }

  /** Saves are serialized and atomic. */
  save(state: State): Promise<void> {
    if (this.#path === undefined) return Promise.resolve();
    const path = this.#path;
    const text = JSON.stringify({ work: this.#work, state });
    this.#saving = this.#saving.then(async () => {
      await writeFile(`${path}.partial`, text);
      await rename(`${path}.partial`, path);
    });
    return this.#saving;
  }

  /** Removes the file once the job is complete. */
  async remove(): Promise<void> {
    await this.#saving;
    if (this.#path !== undefined) await rm(this.#path, { force: true });
  }
}

function parse(path: string, text: string): { work: unknown; state: unknown } {
  try {
    const json: unknown = JSON.parse(text);
    if (typeof json === "object" && json !== null && "work" in json && "state" in json) return json;
  } catch {
    // The error is thrown below.
  }
  throw new UsageError(`--resume ${path} is not a resume file`);
}
