/**
 * The agent's `docker_sd_configs` source: streams container logs from the Docker daemon. It lists
 * the containers at every refresh interval, and keeps one log request open for each running
 * container that relabelling does not drop.
 *
 * A container's read position is a timestamp, saved under the key `cursor-<id>` as in promtail.
 */
import { asItems, asMillis, asString, asStrings } from "../../../core/agent/config/values.ts";
import { Entry } from "../../../core/agent/entry.ts";
import type { LabelSet } from "../../../core/agent/label-set.ts";
import type { Position } from "../../../core/agent/positions.ts";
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
import { errorMessage, type JobSourceDeps, runWithBackoff, type Source } from "./source.ts";

const SECOND_NS = 1_000_000_000n;

interface ContainerState {
  readonly id: string;
  /** The container's labels before relabelling. */
  discovered: ReadonlyMap<string, string>;
  /** The labels for stdout and stderr. A stream that relabelling drops has none. */
  labels: Partial<Record<DockerLine["stream"], LabelSet | undefined>>;
  /** Lines at or after this timestamp are unread. */
  unreadFromNs: bigint;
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
  readonly #containers = new Map<string, ContainerState>();
  readonly #startSeconds: number;
  #listedIds: ReadonlySet<string> = new Set();
  /** Numbers the entries. The number stands in for a byte offset, to order them. */
  #entryCount = 0;

  constructor(settings: Item, deps: JobSourceDeps) {
    this.#deps = deps;
    this.#settings = settings;
    this.#api = new DockerApi(settings);
    this.#startSeconds = Math.floor(deps.clock.nowMs() / 1000);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger, job, isOneShot } = this.#deps;
    const onError = (error: string) =>
      logger.log("error", "failed to list containers", { job: job.name, error });
    const work = async () => {
      while (!signal.aborted) {
        await this.#refresh(signal);
        if (isOneShot) return;
        await clock.sleep(Math.max(10, asMillis(this.#settings["refresh_interval"])), signal);
      }
    };
    await runWithBackoff(work, this.#deps, { signal, onError });
    await Promise.all([...this.#containers.values()].map(({ reading }) => reading));
  }

  targets(): TargetStatus[] {
    const visible = [...this.#containers.values()].filter(
      ({ id, reading }) => this.#listedIds.has(id) || reading !== undefined,
    );
    return visible.map(({ id, discovered, labels, unreadFromNs, reading, lastError }) => {
      const streamLabels = labels.stdout ?? labels.stderr;
      return {
        job: this.#deps.job.name,
        type: "Docker",
        isReady: reading !== undefined,
        discovered,
        labels: streamLabels?.labels ?? [],
        details: Object.entries({
          id,
          position: toPosition(unreadFromNs).offset,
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
    const { scrape } = this.#deps;
    // Without a prototype, no configured name can match an inherited property.
    const filters: Record<string, string[]> = Object.create(null);
    for (const { name, values } of asItems(settings["filters"]))
      (filters[asString(name)] ??= []).push(...asStrings(values));
    const query = new URLSearchParams({ all: "1", filters: JSON.stringify(filters) });
    const listed = await this.#api.list<Container>(`/containers/json?${query}`, signal);
    // Ignore a failure: a socket proxy often allows only the container routes, and networks are
    // needed only for labels.
    const networks = await this.#api.list<Network>("/networks", signal).catch(() => []);
    const networkInfo = {
      networks,
      port: Number(settings["port"]),
      host: asString(settings["host_networking_host"]),
    };
    for (const container of listed) {
      const state = this.#containers.get(container.Id) ?? this.#add(container);
      state.discovered = containerLabels(container, networkInfo);
      for (const stream of ["stdout", "stderr"] as const) {
        const labels = new Map(state.discovered).set("__meta_docker_container_log_stream", stream);
        state.labels[stream] = relabelEntry(labels, scrape.relabel);
      }
      const hasEnded = container.State === "exited" || container.State === "dead";
      if (!(state.labels.stdout ?? state.labels.stderr)) continue;
      // An exited container may have run again since the last refresh, so probe it for new lines.
      const seemsFullyRead = hasEnded && !state.mayHaveUnreadLines && !state.reading;
      if (seemsFullyRead && (await this.#probe(state, signal)) !== "has-unread-lines") continue;
      state.reading ??= this.#read(state, signal).then(() => {
        state.reading = undefined;
        state.mayHaveUnreadLines = !hasEnded || state.lastError !== "";
      });
    }
    this.#listedIds = new Set(listed.map(({ Id }) => Id));
    await this.#forgetDeletedContainers(signal);
  }

  async #forgetDeletedContainers(signal: AbortSignal): Promise<void> {
    const { processor } = this.#deps;
    for (const state of this.#containers.values()) {
      const { id, reading } = state;
      if (this.#listedIds.has(id) || reading !== undefined) continue;
      // Keep the position of a container that still exists but no longer matches the filters. It
      // may match again, and its log must not be resent.
      if (state.unreadFromNs > 0n && (await this.#probe(state, signal)) !== "deleted") continue;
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
    { id, unreadFromNs }: ContainerState,
    signal: AbortSignal,
  ): Promise<"has-unread-lines" | "deleted" | undefined> {
    // If nothing has been read yet, only lines since the agent's start count.
    const path = logsPath(id, unreadFromNs || BigInt(this.#startSeconds) * SECOND_NS);
    try {
      return (await this.#api.hasBody(`${path}&tail=1`, signal)) ? "has-unread-lines" : undefined;
    } catch (error) {
      // Any other failure is retried at the next refresh.
      return error instanceof DockerNotFoundError ? "deleted" : undefined;
    }
  }

  /**
   * Starts tracking a container. One that has already exited is still read if it has a saved
   * position or was created after the agent started.
   */
  #add({ Id: id, Created = 0 }: Container): ContainerState {
    const saved = this.#deps.savedPositions.get(`cursor-${id}`);
    // A position from promtail has only seconds. Without any position, the text is not a number,
    // and reading starts at 0.
    const timestamp = saved?.mark || `${saved?.offset}000000000`;
    const unreadFromNs = /^\d+$/.test(timestamp) ? BigInt(timestamp) : 0n;
    const mayHaveUnreadLines =
      saved !== undefined || Created >= this.#startSeconds || this.#deps.isOneShot;
    const state = {
      id,
      discovered: new Map(),
      labels: {},
      unreadFromNs,
      mayHaveUnreadLines,
      reading: undefined,
      lastError: "",
    };
    this.#containers.set(id, state);
    return state;
  }

  async #read(state: ContainerState, signal: AbortSignal): Promise<void> {
    const { processor, job, logger, isOneShot } = this.#deps;
    const { id, unreadFromNs } = state;
    const logs = new DockerLogs();
    try {
      const chunks = await this.#api.open(
        `${logsPath(id, unreadFromNs)}&follow=${isOneShot ? 0 : 1}`,
        signal,
      );
      state.lastError = "";
      for await (const chunk of chunks) {
        for (const line of logs.add(chunk as Uint8Array)) this.#processLine(state, line);
        await processor.waitForCapacity(job, signal);
      }
      if (!signal.aborted) for (const line of logs.end()) this.#processLine(state, line);
    } catch (error) {
      if (signal.aborted || state.lastError === errorMessage(error)) return;
      state.lastError = errorMessage(error);
      logger.log("error", "failed to read container logs", {
        container: id,
        error: state.lastError,
      });
    }
  }

  #processLine(state: ContainerState, { stream, time, text }: DockerLine): void {
    const { processor, job, meter } = this.#deps;
    const labels = state.labels[stream];
    const source = `cursor-${state.id}`;
    const previousUnreadFromNs = state.unreadFromNs;
    if (time === undefined) meter.count("promtail_docker_target_parsing_errors_total", 1);
    else if (time >= previousUnreadFromNs) state.unreadFromNs = time + 1n;
    processor.recordPosition(source, toPosition(state.unreadFromNs));
    if (labels === undefined) return;
    const reader = { source, positionAt: () => toPosition(time ?? previousUnreadFromNs) };
    meter.count("promtail_docker_target_entries_total", 1);
    processor.process(
      job,
      new Entry(labels, time ?? processor.nextTimestamp(), text, {
        reader,
        start: this.#entryCount++,
      }),
    );
  }
}

/**
 * Promtail's offset is in whole seconds, which would resend lines after a restart, so `mark` stores
 * the exact time in nanoseconds.
 */
function toPosition(unreadFromNs: bigint): Position {
  return { offset: String(unreadFromNs / SECOND_NS), mark: String(unreadFromNs) };
}

function logsPath(id: string, unreadFromNs: bigint): string {
  const timestamp = `${unreadFromNs / SECOND_NS}.${String(unreadFromNs % SECOND_NS).padStart(9, "0")}`;
  return `/containers/${encodeURIComponent(id)}/logs?stdout=1&stderr=1&timestamps=1&since=${timestamp}`;
}
