/**
 * The agent's `docker_sd_configs` source: streams container logs from the Docker daemon. It lists
 * the containers at every refresh interval, and keeps one log request open for each running
 * container that relabelling does not drop.
 *
 * A container's read position is saved under the key `cursor-<id>` as in promtail.
 */

import { isDeepStrictEqual } from "node:util";
import { asItems, asMillis, asString, asStrings } from "../../../core/agent/config/values.ts";
import { Entry } from "../../../core/agent/entry.ts";
import type { LabelSet } from "../../../core/agent/label-set.ts";
import {
  advanceCursor,
  createRepeatFilter,
  createUnreadFilter,
  cursorAt,
  type DockerCursor,
  findEndNs,
  parseCursor,
  SECOND_NS,
  toPosition,
} from "../../../core/agent/sources/docker-cursor.ts";
import {
  type Container,
  containerLabels,
  type Network,
} from "../../../core/agent/sources/docker-labels.ts";
import { type DockerLine, DockerLogs } from "../../../core/agent/sources/docker-logs.ts";
import { SkipDetector } from "../../../core/agent/sources/docker-skips.ts";
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import { relabelEntry } from "../../../core/agent/target.ts";
import type { Item } from "../../../core/config/value.ts";
import { ignoreCorrupt } from "../../../core/model/errors.ts";
import { ContainerLog, type LogResponse } from "./container-log.ts";
import { DockerApi, DockerNotFoundError } from "./docker-api.ts";
import { DockerEvents } from "./docker-events.ts";
import { errorMessage, type JobSourceDeps, runWithBackoff, type Source } from "./source.ts";

interface ContainerState {
  readonly id: string;
  readonly log: ContainerLog;
  /** Docker cannot follow a damaged log reliably, so it is read at every refresh. */
  isDamaged?: boolean;
  /** Set while the cursor is one that the last run saved. */
  isResumed: boolean;
  /** A container that was just created may be removed at once, so it is followed without any check. */
  isNew: boolean;
  /** The size at which the log is rotated. It is looked up once the container has written much. */
  fileBytes?: number;
  /** The container's labels before relabelling. */
  discovered: ReadonlyMap<string, string>;
  /** The labels for stdout and stderr. A stream that relabelling drops has none. */
  labels: Partial<Record<DockerLine["stream"], LabelSet | undefined>>;
  cursor: DockerCursor;
  /** Whether the container may have unread lines even though it is not running. */
  mayHaveUnreadLines: boolean;
  /** The log request in progress, if any. */
  reading: Promise<void> | undefined;
  /** The message of the last read error, or "" if there was none. */
  lastError: string;
}

/** How a response ended. */
interface LogReading {
  /** The output without a final newline. */
  readonly unfinished: readonly DockerLine[];
  readonly latestNs: bigint;
}

/** A followed log has its rotation looked up after this many bytes. */
const BUSY_LOG_BYTES = 32 << 10;
/** A request makes the daemon scan the log, so it is not repeated at once. */
const REOPEN_MS = 500;
/** How long an old daemon may hold back a line before its follower counts as stalled. */
const STALL_MS = 2000;

export class DockerSource implements Source {
  readonly #deps: JobSourceDeps;
  readonly #settings: Item;
  #openedApi: DockerApi | undefined;
  readonly #events: DockerEvents;
  readonly #containers = new Map<string, ContainerState>();
  readonly #startSeconds: number;
  #listedIds: ReadonlySet<string> = new Set();
  /** Why the last refresh failed, if it did. */
  #listError: string | undefined;
  /** Numbers the entries. The number stands in for a byte offset, to order them. */
  #entryCount = 0;

  constructor(settings: Item, deps: JobSourceDeps) {
    this.#deps = deps;
    this.#settings = settings;
    // An invalid address stops an agent, but not the server around a collector.
    if (deps.job.collector === undefined) this.#openedApi = new DockerApi(settings);
    this.#events = new DockerEvents(deps);
    this.#startSeconds = Math.floor(deps.clock.nowMs() / 1000);
  }

  get #api(): DockerApi {
    return (this.#openedApi ??= new DockerApi(this.#settings));
  }

  async run(signal: AbortSignal): Promise<void> {
    const { logger, job, isOneShot } = this.#deps;
    const onError = (error: string) => {
      this.#listError = error;
      logger.log("error", "failed to list containers", { job: job.name, error });
    };
    const refreshMs = Math.max(10, asMillis(this.#settings["refresh_interval"]));
    const work = async () => {
      while (!signal.aborted) {
        await this.#refresh(signal);
        this.#listError = undefined;
        if (isOneShot) return;
        await this.#events.waitForChange(refreshMs, signal);
      }
    };
    const events = job.collector && this.#events.run(() => this.#api, signal);
    await runWithBackoff(work, this.#deps, { signal, onError });
    await Promise.all([events, ...[...this.#containers.values()].map(({ reading }) => reading)]);
  }

  targets(): TargetStatus[] {
    const { job } = this.#deps;
    if (job.collector && this.#listError !== undefined) {
      const details = [["error", this.#listError] as const];
      return [{ job: job.name, type: "Docker", isReady: false, labels: [], details }];
    }
    const visible = [...this.#containers.values()].filter(
      ({ id, reading }) => this.#listedIds.has(id) || reading !== undefined,
    );
    return visible.map(({ id, discovered, labels, cursor, reading, lastError }) => {
      const streamLabels = labels.stdout ?? labels.stderr;
      return {
        job: this.#deps.job.name,
        type: "Docker",
        isReady: reading !== undefined,
        discovered,
        labels: streamLabels?.labels ?? [],
        details: Object.entries({
          id,
          position: toPosition(cursor).offset,
          ...(lastError && { error: lastError }),
        }),
        ...(streamLabels === undefined && {
          dropped: "dropped by relabelling, or left without labels",
        }),
      };
    });
  }

  async #refresh(signal: AbortSignal): Promise<void> {
    const settings = this.#settings;
    const { scrape, job } = this.#deps;
    // Without a prototype, no configured name can match an inherited property.
    const filters: Record<string, string[]> = Object.create(null);
    for (const { name, values } of asItems(settings["filters"]))
      (filters[asString(name)] ??= []).push(...asStrings(values));
    const query = new URLSearchParams({ all: "1", filters: JSON.stringify(filters) });
    const listed = await this.#api.list<Container>(`/containers/json?${query}`, signal);
    // Ignore a failure: a socket proxy often allows only the container routes, and networks are
    // needed only for labels.
    const networks = job.collector
      ? []
      : await this.#api.list<Network>("/networks", signal).catch(() => []);
    const networkInfo = {
      networks,
      port: Number(settings["port"]),
      host: asString(settings["host_networking_host"]),
    };
    for (const container of listed) {
      const state = this.#containers.get(container.Id) ?? this.#add(container);
      const discovered = containerLabels(container, networkInfo);
      if (!isDeepStrictEqual(discovered, state.discovered)) {
        state.discovered = discovered;
        for (const stream of ["stdout", "stderr"] as const) {
          const labels = new Map(discovered).set("__meta_docker_container_log_stream", stream);
          state.labels[stream] = relabelEntry(labels, scrape.relabel);
        }
      }
      const hasEnded = container.State === "exited" || container.State === "dead";
      if (!(state.labels.stdout ?? state.labels.stderr)) continue;
      // An exited container may have run again since the last refresh, so probe it for new lines.
      const seemsFullyRead = hasEnded && !state.mayHaveUnreadLines && !state.reading;
      if (seemsFullyRead && !(await this.#hasRunAgain(state, signal))) continue;
      state.reading ??= this.#read(state, hasEnded, signal).then(() => {
        state.reading = undefined;
        this.#events.requestRefresh();
        state.mayHaveUnreadLines = !hasEnded || state.lastError !== "";
      });
    }
    this.#listedIds = new Set(listed.map(({ Id }) => Id));
    await this.#forgetDeletedContainers(signal);
  }

  async #hasRunAgain(state: ContainerState, signal: AbortSignal): Promise<boolean> {
    let hasUnreadLines = false;
    await this.#events.checkIfChanged(state.id, async () => {
      const result = await this.#probe(state, signal);
      hasUnreadLines = result === "has-unread-lines";
      return result === "fully-read";
    });
    return hasUnreadLines;
  }

  async #forgetDeletedContainers(signal: AbortSignal): Promise<void> {
    const { processor } = this.#deps;
    for (const state of this.#containers.values()) {
      const { id, reading } = state;
      if (this.#listedIds.has(id) || reading !== undefined) continue;
      // Keep the position of a container that still exists but no longer matches the filters. It
      // may match again, and its log must not be resent.
      if (findEndNs(state.cursor) > 0n && (await this.#probe(state, signal)) !== "deleted")
        continue;
      this.#containers.delete(id);
      // Recording an empty position deletes the key.
      processor.recordPosition(`cursor-${id}`, { offset: "", mark: "" });
    }
  }

  /** Checks whether a container has unread lines or has been deleted. */
  async #probe(
    { log, cursor }: ContainerState,
    signal: AbortSignal,
  ): Promise<"has-unread-lines" | "fully-read" | "deleted" | undefined> {
    // If nothing has been read yet, only lines since the agent's start count.
    const sinceNs = findEndNs(cursor) || BigInt(this.#startSeconds) * SECOND_NS;
    try {
      return (await log.findLastNs(sinceNs, signal)) === undefined
        ? "fully-read"
        : "has-unread-lines";
    } catch (error) {
      // Any other failure is retried at the next refresh.
      return error instanceof DockerNotFoundError ? "deleted" : undefined;
    }
  }

  /**
   * Starts tracking a container. One that has already exited is still read if it has a saved
   * position or was created after the agent started, and always by the collector.
   */
  #add({ Id: id, Created = 0 }: Container): ContainerState {
    const saved = this.#deps.savedPositions.get(`cursor-${id}`);
    const {
      job: { collector },
      isOneShot,
    } = this.#deps;
    const cursor = parseCursor(saved) ?? cursorAt(collector?.sinceNs ?? 0n);
    const mayHaveUnreadLines =
      saved !== undefined || Created >= this.#startSeconds || isOneShot || collector !== undefined;
    const state = {
      id,
      log: new ContainerLog(this.#api, id),
      discovered: new Map(),
      labels: {},
      cursor,
      isResumed: saved !== undefined,
      isNew: saved === undefined && Created >= this.#startSeconds,
      mayHaveUnreadLines,
      reading: undefined,
      lastError: "",
    };
    this.#containers.set(id, state);
    return state;
  }

  async #read(state: ContainerState, hasEnded: boolean, signal: AbortSignal): Promise<void> {
    const { processor, clock, isOneShot } = this.#deps;
    try {
      let last: LogReading | undefined;
      for (;;) {
        if (!state.isNew) last = await this.#readExisting(state, signal);
        state.isNew = false;
        if (state.isDamaged) break;
        const reopenAtMs = clock.ticksMs() + REOPEN_MS;
        const skips = new SkipDetector(clock.now());
        const request = { sinceNs: state.cursor.sinceNs, follows: !isOneShot };
        const response = await state.log.open(request, signal);
        state.lastError = "";
        last = await this.#readResponse(state, response, signal, { skips });
        if (last !== undefined) break;
        await clock.sleep(reopenAtMs - clock.ticksMs(), signal);
      }
      state.lastError = "";
      if (signal.aborted || (state.isDamaged && !hasEnded)) return;
      for (const line of last?.unfinished ?? []) this.#processLine(state, line);
      // No line is under way any more. Reading the end again would join a terminal's unfinished
      // line to the first one of the next run.
      state.cursor = cursorAt(findEndNs(state.cursor));
      processor.recordPosition(`cursor-${state.id}`, toPosition(state.cursor));
    } catch (error) {
      if (signal.aborted || state.lastError === errorMessage(error)) return;
      state.lastError = errorMessage(error);
      this.#report(state, "error", "failed to read container logs", state.lastError);
    }
  }

  /**
   * Reads the lines that the log has now, and checks that the last one came. Docker reports neither
   * damage, at which it stops, nor the deletion of lines.
   */
  async #readExisting(state: ContainerState, signal: AbortSignal): Promise<LogReading | undefined> {
    const { log } = state;
    const lastNs = await log.findLastNs(findEndNs(state.cursor), signal);
    state.isResumed &&= lastNs !== undefined;
    if (lastNs === undefined) return undefined;
    await this.#readUpToPowerCut(state, signal);
    for (let previousEndNs: bigint | undefined; ;) {
      const { sinceNs } = state.cursor;
      const endNs = findEndNs(state.cursor);
      const range = { sinceNs, readNs: endNs - 1n };
      const response = state.isDamaged
        ? await log.openBehindDamage(range, signal)
        : await log.openExisting(range, signal);
      const { firstNs = 0n } = response ?? {};
      // The response must begin with lines that were read, if the cursor has any.
      if (endNs > sinceNs && firstNs >= endNs) {
        if (!state.isDamaged && (await log.hidesLinesSince(sinceNs, signal))) {
          response?.close();
          this.#markDamaged(state, state.cursor);
          continue;
        }
        const [from, to] = [endNs, firstNs].map((ns) =>
          new Date(Number(ns / 1_000_000n)).toISOString(),
        );
        const cause = `Docker no longer has its log from ${from} to ${to}; raise the log options max-size and max-file`;
        this.#report(state, "warn", "lines of a container may be lost", cause);
      }
      const reading =
        response && (await this.#readResponse(state, response, signal).catch(ignoreCorrupt));
      if (signal.aborted || (reading?.latestNs ?? 0n) >= lastNs) return reading;
      if (findEndNs(state.cursor) === previousEndNs)
        throw new Error("its log is damaged, and Docker returns no further lines");
      previousEndNs = findEndNs(state.cursor);
      this.#markDamaged(state, cursorAt(previousEndNs));
    }
  }

  /**
   * A power cut leaves damage just before the lines of a container's next start. Some daemons skip
   * an unknown number of those lines without a sign, so that place is checked once after a downtime.
   */
  async #readUpToPowerCut(state: ContainerState, signal: AbortSignal): Promise<void> {
    const { log, cursor, isResumed } = state;
    const startNs = isResumed ? await log.findJsonStartNs(signal) : undefined;
    if (
      startNs !== undefined &&
      startNs >= findEndNs(cursor) &&
      (await log.hidesLinesSince(startNs, signal))
    ) {
      // The lines up to that start may lie behind older damage.
      const { sinceNs } = cursor;
      const response = (await log.hidesLinesSince(sinceNs, signal))
        ? await log.openBehindDamage({ sinceNs, readNs: 0n }, signal)
        : await log.open({ sinceNs }, signal);
      if (response)
        await this.#readResponse(state, response, signal, { untilNs: startNs }).catch(
          ignoreCorrupt,
        );
      this.#markDamaged(state, cursorAt(startNs));
    }
    state.isResumed = false;
  }

  #markDamaged(state: ContainerState, behindDamage: DockerCursor): void {
    const cause = "the line at the damage may be lost; recreate the container to get a new log";
    this.#report(state, "warn", "a container's log is damaged, as by a power cut", cause);
    state.isDamaged = true;
    state.cursor = behindDamage;
  }

  /** Returns undefined if it stopped at `untilNs`, or at a place where Docker may have skipped lines. */
  async #readResponse(
    state: ContainerState,
    response: LogResponse,
    signal: AbortSignal,
    { skips, untilNs }: { skips?: SkipDetector; untilNs?: bigint } = {},
  ): Promise<LogReading | undefined> {
    const { processor, job, clock } = this.#deps;
    const { sinceNs } = state.cursor;
    const endNs = findEndNs(state.cursor);
    const isUnread = createUnreadFilter(state.cursor);
    const isRepeated = skips && response.isOldDaemon ? createRepeatFilter() : undefined;
    const logs = new DockerLogs(response);
    // A followed response must begin with lines that were read, if the cursor has any.
    let awaitsOverlap = endNs > sinceNs;
    let isBeforeCursor = response.isOldDaemon;
    const ended = new AbortController();
    let watching: Promise<boolean> | undefined;
    const recordPosition = () =>
      processor.recordPosition(`cursor-${state.id}`, toPosition(state.cursor));
    let bytes = 0;
    try {
      for await (const chunk of response.chunks) {
        if (chunk.length === 0) continue;
        bytes += chunk.length;
        if (skips && bytes > BUSY_LOG_BYTES)
          state.fileBytes ??= await state.log.findFileBytes(signal);
        const { fileBytes = Infinity } = state;
        if (isRepeated) watching ??= this.#closeIfStalled(state, response, logs, ended.signal);
        const nowNs = clock.now();
        try {
          for (const line of logs.add(chunk)) {
            isBeforeCursor &&= (line.time ?? sinceNs) < sinceNs;
            if (isBeforeCursor || isRepeated?.(line, nowNs)) continue;
            const startsLate = awaitsOverlap && (line.time ?? 0n) >= endNs;
            awaitsOverlap = false;
            if (
              skips &&
              (startsLate || skips.mayFollowSkip(logs.latestNs, line.text.length, nowNs, fileBytes))
            ) {
              recordPosition();
              // Once the container is removed, this response is all that is left of its log.
              if ((await this.#probe(state, signal)) !== "deleted") return undefined;
              skips = undefined;
            }
            if (untilNs !== undefined && (line.time ?? 0n) >= untilNs) return undefined;
            if (isUnread(line)) this.#processLine(state, line, logs.unfinishedNs);
          }
        } finally {
          recordPosition();
        }
        await processor.waitForCapacity(job, signal);
      }
    } catch (error) {
      ended.abort();
      if (!(await watching)) throw error;
    } finally {
      ended.abort();
      response.close();
    }
    if (await watching) return undefined;
    const unfinished = [...logs.end()].filter(isUnread);
    return { unfinished, latestNs: logs.latestNs };
  }

  /**
   * If a log is rotated while an old daemon begins to follow it, the daemon waits at the end of the
   * previous file, and later skips the next. Returns whether the response was closed for that.
   */
  async #closeIfStalled(
    state: ContainerState,
    response: LogResponse,
    logs: DockerLogs,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock } = this.#deps;
    if ((await state.log.findFileBytes(signal)) === Infinity) return false;
    const findUnreadNs = () => state.log.findLastNs(logs.latestNs + 1n, signal).catch(() => {});
    while (!signal.aborted) {
      const { latestNs } = logs;
      const unreadNs = await findUnreadNs();
      await clock.sleep(STALL_MS, signal);
      // The second request fails if the container is gone, and this response is all that is left.
      if (!unreadNs || logs.latestNs > latestNs || !(await findUnreadNs())) continue;
      response.close();
      return true;
    }
    return false;
  }

  #report(
    { id, discovered }: ContainerState,
    level: "warn" | "error",
    message: string,
    error: string,
  ): void {
    const { logger, job } = this.#deps;
    const name = discovered.get("__meta_docker_container_name")?.slice(1);
    logger.log(level, message, { job: job.name, container: id, name, error });
  }

  #processLine(
    state: ContainerState,
    { stream, time, text }: DockerLine,
    unfinishedNs?: bigint,
  ): void {
    const { processor, job, meter } = this.#deps;
    const labels = state.labels[stream];
    const source = `cursor-${state.id}`;
    const previous = state.cursor;
    if (time === undefined) meter.count("promtail_docker_target_parsing_errors_total", 1);
    else state.cursor = advanceCursor(previous, stream, time, unfinishedNs);
    if (labels === undefined) return;
    const reader = { source, positionAt: () => toPosition(previous) };
    // A server would deduplicate equal lines that share a time.
    const uniqueTime =
      time === undefined ? processor.nextTimestamp() : time + state.cursor[stream].count - 1n;
    meter.count("promtail_docker_target_entries_total", 1);
    processor.process(
      job,
      new Entry(labels, uniqueTime, text, {
        reader,
        start: this.#entryCount++,
      }),
    );
  }
}

/** Some daemons end a response with an error where the log is damaged. */
