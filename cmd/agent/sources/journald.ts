/**
 * The agent's `journal` source, which reads the systemd journal. It runs `journalctl`, because the
 * journal files have no stable format.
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
import { parseGoDuration } from "../../../core/lib/go/duration.ts";
import { type JobSourceDeps, runWithBackoff, type Source } from "./source.ts";

/**
 * Marks a saved cursor whose own entry must be read again. Reading normally resumes after that
 * entry.
 */
const UNREAD = "unread";

export class JournalSource implements Source {
  readonly #deps: JobSourceDeps;
  readonly #positionKey: string;
  readonly #filters: readonly string[];
  readonly #sinceSeconds: number;
  /** `offset` is a journal cursor, and `mark` says whether the entry there has been read. A
   * number after a space is how many earlier entries had the same time. */
  #position: Position | undefined;
  #followFlags: readonly string[];
  /** Numbers the entries. The number stands in for a byte offset, to order them. */
  #entryCount = 0;
  #lastError = "";
  /** The time of the last entry, and how many earlier ones had it too. */
  #previous = { time: -1n, ties: 0n };

  /** Throws if the settings are invalid. */
  constructor(deps: JobSourceDeps) {
    const { settings } = deps.scrape.journal!;
    const matches = asString(settings["matches"]).split(/\s+/).filter(Boolean);
    // A match is `FIELD=value`, or `+`, which journalctl reads as "or".
    const invalid = matches.find((match) => !/^([A-Z_][A-Z0-9_]*=|\+$)/.test(match));
    if (invalid !== undefined) throw new Error(`matches has "${invalid}", want FIELD=value`);
    const path = asString(settings["path"]);
    const ageMs = Number(parseGoDuration(asString(settings["max_age"]) || "7h")) / 1e6;
    this.#deps = deps;
    this.#positionKey = `journal-${deps.job.name}`;
    this.#filters = [...(path === "" ? [] : [`--directory=${path}`]), ...matches];
    // A directory may hold journals from several machines. `--merge` follows all of their boots.
    this.#followFlags = path === "" ? ["--follow"] : ["--follow", "--merge"];
    this.#sinceSeconds = Math.max(0, Math.floor((deps.clock.nowMs() - ageMs) / 1000));
    this.#position = deps.savedPositions.get(this.#positionKey);
  }

  run(signal: AbortSignal): Promise<void> {
    const { logger, job } = this.#deps;
    const onError = (error: string) => {
      this.#lastError = error;
      logger.log("error", "the journal cannot be read", { job: job.name, error });
    };
    return runWithBackoff(() => this.#follow(signal), this.#deps, { signal, onError });
  }

  targets(): TargetStatus[] {
    const { job, scrape } = this.#deps;
    const isReady = this.#lastError === "";
    const details = Object.entries(
      isReady ? { position: this.#position?.offset ?? "" } : { error: this.#lastError },
    );
    return [{ job: job.name, type: "Journal", isReady, labels: scrape.journal!.labels, details }];
  }

  /**
   * Since systemd 250, `--follow` shows only the last boot, so earlier entries are first read
   * without it.
   */
  async #follow(signal: AbortSignal): Promise<void> {
    if (this.#deps.job.collector) await this.#checkAccess(signal);
    await this.#read([], signal);
    if (!this.#deps.isOneShot && !signal.aborted) await this.#read(this.#followFlags, signal);
  }

  /**
   * Throws if the journal is missing or only partly readable. journalctl succeeds then, and says so
   * only when its output is meant for people.
   */
  async #checkAccess(signal: AbortSignal): Promise<void> {
    const notices = await new Promise<string>((resolve) =>
      execFile(
        "journalctl",
        ["--lines=0", ...this.#filters],
        { signal },
        (_error, _stdout, stderr) => resolve(stderr),
      ),
    );
    const problem = /You are currently not seeing messages.*|No journal files.*/.exec(notices);
    if (problem !== null) throw new Error(problem[0]);
  }

  async #read(modeFlags: readonly string[], signal: AbortSignal): Promise<void> {
    const { processor, job } = this.#deps;
    const resumePosition = this.#position;
    const [resumeMark, resumeTies = 0] = resumePosition?.mark.split(" ") ?? [];
    // Use --cursor and skip its entry below. --after-cursor always skips the first entry, even when
    // that is not the one the cursor points to.
    const startFlag = resumePosition?.offset
      ? `--cursor=${resumePosition.offset}`
      : `--since=@${this.#sinceSeconds}`;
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
    this.#lastError = "";
    const entries = new JournalExport();
    // A child without a process ID failed to start, so there is nothing to read.
    for await (const chunk of child.pid === undefined ? [] : child.stdout) {
      for (const entry of entries.add(chunk as Uint8Array)) {
        const time = 1000n * BigInt(entry.get("__REALTIME_TIMESTAMP") ?? 0);
        const isResumed = entry.get("__CURSOR") === resumePosition?.offset;
        const ties = time === this.#previous.time ? this.#previous.ties + 1n : 0n;
        this.#previous = { time, ties: isResumed ? BigInt(resumeTies) : ties };
        if (!isResumed || resumeMark === UNREAD) this.#processEntry(entry);
      }
      await processor.waitForCapacity(job, signal);
    }
    const code = await exit;
    // Discard a cursor that journalctl rejects, so that the retry starts from `max_age`.
    if (/seek to cursor/.test(errorOutput)) this.#position = undefined;
    // systemd 250 to 253 may require --boot=all, which much older versions do not support.
    if (/--boot.* with --merge/.test(errorOutput))
      this.#followFlags = ["--follow", "--merge", "--boot=all"];
    if (code !== 0) throw new Error(errorOutput.trim() || `journalctl exited with ${code}`);
  }

  #processEntry(fields: JournalEntry): void {
    const { processor, job, scrape, meter } = this.#deps;
    const { settings, labels: staticLabels } = scrape.journal!;
    const offset = fields.get("__CURSOR") ?? "";
    const { time, ties } = this.#previous;
    const toPosition = (mark: string) => ({ offset, mark: ties > 0n ? `${mark} ${ties}` : mark });
    this.#position = toPosition("read");
    processor.recordPosition(this.#positionKey, this.#position);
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
    const reader = { source: this.#positionKey, positionAt: () => toPosition(UNREAD) };
    meter.count("promtail_journal_target_lines_total", 1);
    // A server would deduplicate equal lines that share a time.
    processor.process(
      job,
      new Entry(labels, time + ties, line, { reader, start: this.#entryCount++ }),
    );
  }
}
