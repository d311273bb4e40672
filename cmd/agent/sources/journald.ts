/**
 * The agent's `journal` source, which reads the systemd journal. It runs `journalctl`, because the
 * journal files have no stable format.
 *
 * journalctl has one position for all files, and skips an entry that arrives after a later one. So if
 * a directory has the journals of several machines, each gets a reader and a position of its own.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { asString } from "../../../core/agent/config/values.ts";
import { Entry } from "../../../core/agent/entry.ts";
import type { Position } from "../../../core/agent/positions.ts";
import {
  type JournalEntry,
  JournalExport,
  journalJson,
  journalLabels,
} from "../../../core/agent/sources/journal-export.ts";
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import { relabelEntry } from "../../../core/agent/target.ts";
import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import { parseGoDuration } from "../../../core/lib/go/duration.ts";
import { type JobSourceDeps, runWithBackoff, type Source } from "./source.ts";

/**
 * Marks a saved cursor whose own entry must be read again. Reading normally resumes after that
 * entry.
 */
const UNREAD = "unread";

/** Stands for the machine of the main reader once every machine has its own. */
const SEVERAL = "several";
const MACHINE_MATCH = "_MACHINE_ID=";
const LIST_MACHINES_MS = 10_000;
/**
 * journalctl misses files in a directory that appears after its start, as when a journal is made
 * persistent. So it is restarted when it has been silent for a time between these.
 */
const SILENCE = { minMs: 15_000, maxMs: 60_000 };

export class JournalSource implements Source {
  readonly #deps: JobSourceDeps;
  readonly #path: string;
  readonly #matches: readonly string[];
  readonly #sinceSeconds: number;
  /** Reads without regard to machines. It takes the entries of `#mainMachine`, and those of none. */
  readonly #main: JournalReader;
  #mainMachine: string;
  readonly #machines = new Map<string, JournalReader | undefined>();
  readonly #running: Promise<void>[] = [];
  #signal = AbortSignal.abort();

  /** Throws if the settings are invalid. */
  constructor(deps: JobSourceDeps) {
    const { settings } = deps.scrape.journal!;
    const matches = asString(settings["matches"]).split(/\s+/).filter(Boolean);
    // A match is `FIELD=value`, or `+`, which journalctl reads as "or".
    const invalid = matches.find((match) => !/^([A-Z_][A-Z0-9_]*=|\+$)/.test(match));
    if (invalid !== undefined) throw new Error(`matches has "${invalid}", want FIELD=value`);
    const ageMs = Number(parseGoDuration(asString(settings["max_age"]) || "7h")) / 1e6;
    const key = `journal-${deps.job.name}`;
    const position = deps.savedPositions.get(key);
    this.#deps = deps;
    this.#path = asString(settings["path"]);
    this.#matches = matches;
    this.#sinceSeconds = Math.max(0, Math.floor((deps.clock.nowMs() - ageMs) / 1000));
    this.#mainMachine = position?.mark.split(" ")[2] ?? "";
    this.#main = new JournalReader(deps, {
      key,
      position,
      path: this.#path,
      matches,
      sinceSeconds: this.#sinceSeconds,
      main: {
        getMachine: () => this.#mainMachine,
        takes: (machine) => this.#path === "" || machine === "" || this.#addMachine(machine),
      },
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, isOneShot } = this.#deps;
    this.#signal = signal;
    // A position that names no machine was saved for all of them.
    await this.#listMachines(this.#mainMachine === "" ? this.#main.position : undefined);
    this.#running.push(this.#main.run(signal));
    while (this.#path !== "" && !isOneShot && !signal.aborted) {
      await clock.sleep(LIST_MACHINES_MS, signal);
      await this.#listMachines();
    }
    // The list may grow meanwhile.
    for (const running of this.#running) await running;
  }

  targets(): TargetStatus[] {
    const { job, scrape } = this.#deps;
    const error = [this.#main, ...this.#machines.values()].find(
      (reader) => reader?.lastError,
    )?.lastError;
    const details = Object.entries(
      error ? { error } : { position: this.#main.position?.offset ?? "" },
    );
    return [
      { job: job.name, type: "Journal", isReady: !error, labels: scrape.journal!.labels, details },
    ];
  }

  /** The main reader reports why journalctl fails, if it does. */
  async #listMachines(commonPosition?: Position): Promise<void> {
    if (this.#path === "") return;
    const args = [`--directory=${this.#path}`, "--field=_MACHINE_ID"];
    const { stdout } = await runJournalctl(args, this.#signal);
    for (const machine of stdout.match(/^\S+$/gm) ?? []) this.#addMachine(machine, commonPosition);
  }

  /** Makes sure that a machine's entries are read, and returns whether the main reader takes them. */
  #addMachine(machine: string, commonPosition?: Position): boolean {
    const first = (this.#mainMachine ||= machine);
    if (machine === first) return true;
    this.#mainMachine = SEVERAL;
    if (first !== SEVERAL) this.#startReader(first, this.#main.position);
    if (!this.#machines.has(machine)) this.#startReader(machine, commonPosition);
    return false;
  }

  #startReader(machine: string, inherited: Position | undefined): void {
    const { job, savedPositions, processor } = this.#deps;
    const key = `journal-${job.name}-${machine}`;
    const position = inherited ?? savedPositions.get(key);
    if (inherited !== undefined) processor.recordPosition(key, inherited);
    const matches = restrictMatches(this.#matches, machine);
    const options = { key, position, path: this.#path, matches, sinceSeconds: this.#sinceSeconds };
    const reader = matches.length > 0 ? new JournalReader(this.#deps, options) : undefined;
    this.#machines.set(machine, reader);
    if (reader) this.#running.push(reader.run(AbortSignal.any([this.#signal])));
  }
}

/** Adds a machine to each alternative of the matches. Returns none if they exclude the machine. */
function restrictMatches(matches: readonly string[], machine: string): string[] {
  const own = MACHINE_MATCH + machine;
  const alternatives = ` ${matches.join(" ")} `.split(" + ").flatMap((text) => {
    const all = text.split(" ").filter(Boolean);
    const others = all.filter((match) => !match.startsWith(MACHINE_MATCH));
    return others.length === all.length || all.includes(own) ? ["+", ...others, own] : [];
  });
  return alternatives.slice(1);
}

function runJournalctl(
  args: readonly string[],
  signal: AbortSignal,
): Promise<{ stdout: string; stderr: string }> {
  return new Promise((resolve) =>
    execFile("journalctl", args, { signal }, (_error, stdout, stderr) =>
      resolve({ stdout, stderr }),
    ),
  );
}

interface ReaderOptions {
  /** The position's key in the positions file. */
  readonly key: string;
  readonly position: Position | undefined;
  readonly path: string;
  readonly matches: readonly string[];
  readonly sinceSeconds: number;
  readonly main?: { getMachine(): string; takes(machine: string): boolean };
}

/** Runs one journalctl at a time. */
class JournalReader {
  readonly #deps: JobSourceDeps;
  readonly #options: ReaderOptions;
  readonly #filters: readonly string[];
  /**
   * `offset` is a journal cursor. `mark` says whether the entry there has been read, how many earlier
   * entries had the same time, and for the main reader which machine it takes.
   */
  position: Position | undefined;
  lastError = "";
  #followFlags: readonly string[];
  /** Numbers the entries. The number stands in for a byte offset, to order them. */
  #entryCount = 0;
  /** The time of the last entry, and how many earlier ones had it too. */
  #previous = { time: -1n, ties: 0n };

  constructor(deps: JobSourceDeps, options: ReaderOptions) {
    const { path, matches, position } = options;
    this.#deps = deps;
    this.#options = options;
    this.#filters = [...(path === "" ? [] : [`--directory=${path}`]), ...matches];
    // A directory may hold journals from several machines. `--merge` follows all of their boots.
    this.#followFlags = path === "" ? ["--follow"] : ["--follow", "--merge"];
    this.position = position;
  }

  run(signal: AbortSignal): Promise<void> {
    const { logger, job } = this.#deps;
    const onError = (error: string) => {
      this.lastError = error;
      logger.log("error", "the journal cannot be read", { job: job.name, error });
    };
    return runWithBackoff(() => this.#follow(signal), this.#deps, { signal, onError });
  }

  /**
   * Since systemd 250, `--follow` shows only the last boot, so earlier entries are first read
   * without it.
   */
  async #follow(signal: AbortSignal): Promise<void> {
    if (this.#deps.job.collector) await this.#checkAccess(signal);
    for (let restarts = 1; ; restarts++) {
      await this.#read([], signal);
      if (this.#deps.isOneShot || signal.aborted) return;
      const wasSilent = await this.#read(this.#followFlags, signal, backoffMs(SILENCE, restarts));
      if (!wasSilent) return;
    }
  }

  /**
   * Throws if the journal is missing or only partly readable. journalctl succeeds then, and says so
   * only when its output is meant for people.
   */
  async #checkAccess(signal: AbortSignal): Promise<void> {
    const { stderr: notices } = await runJournalctl(["--lines=0", ...this.#filters], signal);
    const problem = /You are currently not seeing messages.*|No journal files.*/.exec(notices);
    if (problem !== null) throw new Error(problem[0]);
  }

  /** Returns whether journalctl was ended because it had been silent for `silenceMs`. */
  async #read(
    modeFlags: readonly string[],
    signal: AbortSignal,
    silenceMs?: number,
  ): Promise<boolean> {
    const { processor, job } = this.#deps;
    const resumePosition = this.position;
    const [resumeMark, resumeTies = 0] = resumePosition?.mark.split(" ") ?? [];
    // Use --cursor and skip its entry below. --after-cursor always skips the first entry, even when
    // that is not the one the cursor points to.
    const startFlag = resumePosition?.offset
      ? `--cursor=${resumePosition.offset}`
      : `--since=@${this.#options.sinceSeconds}`;
    const args = ["--output=export", "--all", "--quiet", "--no-tail", startFlag, ...this.#filters];
    const child = spawn("journalctl", [...modeFlags, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      signal,
    });
    let errorOutput = "";
    const exit = once(child, "close").then(
      ([code]) => code as number | null,
      (error: Error) => (errorOutput = `failed to start journalctl: ${error.message}`),
    );
    child.stderr.on("data", (chunk: Buffer) => (errorOutput = (errorOutput + chunk).slice(-1000)));
    this.lastError = "";
    const entries = new JournalExport();
    let wasSilent = false;
    const end = () => {
      wasSilent = child.kill();
    };
    const startTimer = () =>
      silenceMs === undefined ? undefined : setTimeout(end, silenceMs).unref();
    let timer = startTimer();
    let isFirst = true;
    // A child without a process ID failed to start, so there is nothing to read.
    for await (const chunk of child.pid === undefined ? [] : child.stdout) {
      clearTimeout(timer);
      for (const entry of entries.add(chunk as Uint8Array)) {
        const time = 1000n * BigInt(entry.get("__REALTIME_TIMESTAMP") ?? 0);
        const cursor = entry.get("__CURSOR") ?? "";
        const saved = resumePosition?.offset ?? "";
        const isResumed = cursor === saved || (isFirst && isCopy(cursor, saved));
        if (isFirst && !isResumed && this.#options.main) this.#reportGap(saved, cursor);
        isFirst = false;
        const ties = time === this.#previous.time ? this.#previous.ties + 1n : 0n;
        this.#previous = { time, ties: isResumed ? BigInt(resumeTies) : ties };
        if (!isResumed || resumeMark === UNREAD) this.#processEntry(entry);
      }
      await processor.waitForCapacity(job, signal);
      timer = startTimer();
    }
    clearTimeout(timer);
    const code = await exit;
    // Discard a cursor that journalctl rejects, so that the retry starts from `max_age`.
    if (/seek to cursor/.test(errorOutput)) this.position = undefined;
    // systemd 250 to 253 may require --boot=all, which much older versions do not support.
    if (/--boot.* with --merge/.test(errorOutput))
      this.#followFlags = ["--follow", "--merge", "--boot=all"];
    if (code !== 0 && !wasSilent)
      throw new Error(errorOutput.trim() || `journalctl exited with ${code}`);
    return wasSilent;
  }

  /** Warns if reading resumes at a later entry than the one after the saved cursor. */
  #reportGap(saved: string, first: string): void {
    const [from, to] = [saved, first].map(parseCursor) as [JournalCursor, JournalCursor];
    const isNext = from.sequenceId === to.sequenceId && to.number === from.number + 1;
    if (isNext || !(to.timeUs > from.timeUs)) return;
    const [start, end] = [from, to].map(({ timeUs }) => new Date(timeUs / 1000).toISOString());
    this.#deps.logger.log("warn", "entries of the journal may be lost", {
      job: this.#deps.job.name,
      error: `it no longer has those from ${start} to ${end}; raise SystemMaxUse, or make it persistent`,
    });
  }

  #processEntry(fields: JournalEntry): void {
    const { processor, job, scrape, meter } = this.#deps;
    const { settings, labels: staticLabels } = scrape.journal!;
    const offset = fields.get("__CURSOR") ?? "";
    const { time, ties } = this.#previous;
    const { key, main } = this.#options;
    // This comes first, because it may hand the position before this entry to another reader.
    const isTaken = main?.takes(fields.get("_MACHINE_ID") ?? "") ?? true;
    const details = `${ties} ${main?.getMachine() ?? ""}`.trimEnd();
    const toPosition = (mark: string) => ({ offset, mark: `${mark} ${details}` });
    this.position = toPosition("read");
    processor.recordPosition(key, this.position);
    if (!isTaken) return;
    const line = settings["json"] === true ? journalJson(fields) : fields.get("MESSAGE");
    const labels = relabelEntry(
      new Map([...journalLabels(fields), ...staticLabels]),
      scrape.relabel,
    );
    if (line === undefined || labels === undefined) {
      const error = line === undefined ? "no_message" : "empty_labels";
      meter.count("promtail_journal_target_parsing_errors_total", 1, { error });
      return;
    }
    const reader = { source: key, positionAt: () => toPosition(UNREAD) };
    meter.count("promtail_journal_target_lines_total", 1);
    // A server would deduplicate equal lines that share a time.
    processor.process(
      job,
      new Entry(labels, time + ties, line, { reader, start: this.#entryCount++ }),
    );
  }
}

interface JournalCursor {
  readonly sequenceId: string | undefined;
  readonly number: number;
  readonly timeUs: number;
}

/** A cursor is `s=SEQUENCE;i=NUMBER;b=BOOT;m=UPTIME;t=TIME;x=HASH`, with hexadecimal numbers. */
function parseCursor(cursor: string): JournalCursor {
  const [, sequenceId, number = "", time = ""] = /^s=(\w+);i=(\w+);.*;t=(\w+)/.exec(cursor) ?? [];
  return { sequenceId, number: Number.parseInt(number, 16), timeUs: Number.parseInt(time, 16) };
}

/** An entry that journald copies from memory to disk keeps all of its cursor but `s` and `i`. */
function isCopy(cursor: string, other: string): boolean {
  return cursor.replace(/^.*?;b=/, "") === other.replace(/^.*?;b=/, "");
}
