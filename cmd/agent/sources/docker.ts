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
import type { TargetStatus } from "../../../core/agent/status-pages.ts";
import { relabelEntry } from "../../../core/agent/target.ts";
import type { Item } from "../../../core/config/value.ts";
import { DockerApi, DockerNotFoundError } from "./docker-api.ts";
import { DockerEvents } from "./docker-events.ts";
import { errorMessage, type JobSourceDeps, runWithBackoff, type Source } from "./source.ts";

interface ContainerState {
  readonly id: string;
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

export class DockerSource implements Source {
  readonly #deps: JobSourceDeps;
  readonly #settings: Item;
  readonly #api: DockerApi;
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
    this.#api = new DockerApi(settings);
    this.#events = new DockerEvents(deps);
    this.#startSeconds = Math.floor(deps.clock.nowMs() / 1000);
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
    const events = job.collector && this.#events.run(this.#api, signal);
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
      state.reading ??= this.#read(state, signal).then(() => {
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

  /**
   * Checks whether a container has unread lines or has been deleted. `tail=1` saves the daemon from
   * scanning the whole log.
   */
  async #probe(
    { id, cursor }: ContainerState,
    signal: AbortSignal,
  ): Promise<"has-unread-lines" | "fully-read" | "deleted" | undefined> {
    // If nothing has been read yet, only lines since the agent's start count.
    const path = logsPath(id, findEndNs(cursor) || BigInt(this.#startSeconds) * SECOND_NS);
    try {
      return (await this.#api.hasBody(`${path}&tail=1`, signal))
        ? "has-unread-lines"
        : "fully-read";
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
      discovered: new Map(),
      labels: {},
      cursor,
      mayHaveUnreadLines,
      reading: undefined,
      lastError: "",
    };
    this.#containers.set(id, state);
    return state;
  }

  async #read(state: ContainerState, signal: AbortSignal): Promise<void> {
    const { processor, job, logger, isOneShot } = this.#deps;
    const { id, cursor } = state;
    const isUnread = createUnreadFilter(cursor);
    const logs = new DockerLogs();
    const processLines = (lines: Iterable<DockerLine>) => {
      try {
        for (const line of lines)
          if (isUnread(line)) this.#processLine(state, line, logs.unfinishedNs);
      } finally {
        processor.recordPosition(`cursor-${id}`, toPosition(state.cursor));
      }
    };
    try {
      const chunks = await this.#api.open(
        `${logsPath(id, cursor.sinceNs)}&follow=${isOneShot ? 0 : 1}`,
        signal,
      );
      state.lastError = "";
      for await (const chunk of chunks) {
        processLines(logs.add(chunk as Uint8Array));
        await processor.waitForCapacity(job, signal);
      }
      if (signal.aborted) return;
      processLines(logs.end());
      // No line is under way any more. Reading the end again would join a terminal's unfinished
      // line to the first one of the next run.
      state.cursor = cursorAt(findEndNs(state.cursor));
      processor.recordPosition(`cursor-${id}`, toPosition(state.cursor));
    } catch (error) {
      if (signal.aborted || state.lastError === errorMessage(error)) return;
      state.lastError = errorMessage(error);
      logger.log("error", "failed to read container logs", {
        job: job.name,
        container: id,
        name: state.discovered.get("__meta_docker_container_name")?.slice(1),
        error: state.lastError,
      });
    }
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

function logsPath(id: string, unreadFromNs: bigint): string {
  const timestamp = `${unreadFromNs / SECOND_NS}.${String(unreadFromNs % SECOND_NS).padStart(9, "0")}`;
  return `/containers/${encodeURIComponent(id)}/logs?stdout=1&stderr=1&timestamps=1&since=${timestamp}`;
}
