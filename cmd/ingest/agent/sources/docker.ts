/** `docker_sd_configs`: the logs of containers, as the daemon streams them. */
import { itemsOf, msOf, textOf, textsOf } from "../../../../core/agent/config/raw.ts";
import { Entry } from "../../../../core/agent/entry.ts";
import type { LabelSet } from "../../../../core/agent/label-set.ts";
import type { ShownTarget } from "../../../../core/agent/pages.ts";
import type { Position } from "../../../../core/agent/positions.ts";
import {
  type Container,
  containerLabels,
  type Network,
} from "../../../../core/agent/sources/docker-labels.ts";
import { type DockerLine, DockerLogs } from "../../../../core/agent/sources/docker-logs.ts";
import { relabelled } from "../../../../core/agent/target.ts";
import type { Item } from "../../../../core/config/value.ts";
import { DockerApi, NotFound } from "./docker-api.ts";
import { type JobSourceParts, keepAt, reasonOf, type Source } from "./source.ts";

const SECOND_NS = 1_000_000_000n;

interface Followed {
  readonly id: string;
  discovered: ReadonlyMap<string, string>;
  /** Undefined for a stream that relabelling drops. */
  labels: Partial<Record<DockerLine["stream"], LabelSet | undefined>>;
  /** Lines from this moment on are not read yet. */
  since: bigint;
  /** Whether it may have lines that are not read, though it does not run. */
  isBehind: boolean;
  reading: Promise<void> | undefined;
  fault: string;
}

export class DockerSource implements Source {
  readonly #parts: JobSourceParts;
  readonly #settings: Item;
  readonly #api: DockerApi;
  readonly #containers = new Map<string, Followed>();
  readonly #startSeconds: number;
  #listed: ReadonlySet<string> = new Set();
  #count = 0;

  constructor(settings: Item, parts: JobSourceParts) {
    this.#parts = parts;
    this.#settings = settings;
    this.#api = new DockerApi(settings);
    this.#startSeconds = Math.floor(parts.clock.nowMs() / 1000);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, journal, job, isOnce } = this.#parts;
    const failed = (error: string) =>
      journal.log("error", "containers cannot be listed", { job: job.name, error });
    const work = async () => {
      while (!signal.aborted) {
        await this.#refresh(signal);
        if (isOnce) return;
        await clock.sleep(Math.max(10, msOf(this.#settings["refresh_interval"])), signal);
      }
    };
    await keepAt(work, this.#parts, { signal, failed });
    await Promise.all([...this.#containers.values()].map(({ reading }) => reading));
  }

  targets(): ShownTarget[] {
    return Array.from(
      [...this.#containers.values()].filter(
        ({ id, reading }) => this.#listed.has(id) || reading !== undefined,
      ),
      ({ id, discovered, labels, since, reading, fault }) => {
        const own = labels.stdout ?? labels.stderr;
        return {
          job: this.#parts.job.name,
          type: "Docker",
          isReady: reading !== undefined,
          discovered,
          labels: own?.labels ?? [],
          details: Object.entries({
            id,
            position: positionOf(since).offset,
            ...(fault && { error: fault }),
          }),
          ...(own === undefined && { dropped: "relabelling drops it, or leaves it no label" }),
        };
      },
    );
  }

  async #refresh(signal: AbortSignal): Promise<void> {
    const [settings, { scrape, intake }] = [this.#settings, this.#parts];
    const filters: Record<string, string[]> = {};
    for (const { name, values } of itemsOf(settings["filters"]))
      (filters[textOf(name)] ??= []).push(...textsOf(values));
    const query = new URLSearchParams({ all: "1", filters: JSON.stringify(filters) });
    const listed = await this.#api.list<Container>(`/containers/json?${query}`, signal);
    // A proxy before the socket often allows containers alone, and logs do not depend on these.
    const networks = await this.#api.list<Network>("/networks", signal).catch(() => []);
    const around = {
      networks,
      port: Number(settings["port"]),
      host: textOf(settings["host_networking_host"]),
    };
    for (const container of listed) {
      const followed = this.#containers.get(container.Id) ?? this.#add(container);
      followed.discovered = containerLabels(container, around);
      for (const stream of ["stdout", "stderr"] as const) {
        const labels = new Map(followed.discovered).set(
          "__meta_docker_container_log_stream",
          stream,
        );
        followed.labels[stream] = relabelled(labels, scrape.relabel);
      }
      const hasEnded = container.State === "exited" || container.State === "dead";
      if (!(followed.labels.stdout ?? followed.labels.stderr)) continue;
      // It may have run again between two refreshes.
      if (
        hasEnded &&
        !followed.isBehind &&
        !followed.reading &&
        (await this.#probe(followed, signal)) !== "lines"
      )
        continue;
      followed.reading ??= this.#read(followed, signal).then(() => {
        followed.reading = undefined;
        followed.isBehind = !hasEnded || followed.fault !== "";
      });
    }
    this.#listed = new Set(listed.map(({ Id }) => Id));
    for (const followed of this.#containers.values()) {
      const { id, reading } = followed;
      if (this.#listed.has(id) || reading !== undefined) continue;
      // A container that only left the filter may come back, and its log must not be sent again.
      if (followed.since > 0n && (await this.#probe(followed, signal)) !== "gone") continue;
      this.#containers.delete(id);
      intake.reached(`cursor-${id}`, { offset: "", mark: "" });
    }
  }

  /** Asks for the last line, if it is new. With `tail` the daemon need not search the log. */
  async #probe(
    { id, since }: Followed,
    signal: AbortSignal,
  ): Promise<"lines" | "gone" | undefined> {
    const path = logsPath(id, since || BigInt(this.#startSeconds) * SECOND_NS);
    try {
      return (await this.#api.hasBody(`${path}&tail=1`, signal)) ? "lines" : undefined;
    } catch (error) {
      // After any other failure the next refresh asks again.
      return error instanceof NotFound ? "gone" : undefined;
    }
  }

  /** One that has ended is read when it was read before, or came and went between two looks. */
  #add({ Id: id, Created = 0 }: Container): Followed {
    const saved = this.#parts.saved.get(`cursor-${id}`);
    const moment = saved?.mark || `${saved?.offset}000000000`;
    const since = /^\d+$/.test(moment) ? BigInt(moment) : 0n;
    const isBehind = saved !== undefined || Created >= this.#startSeconds || this.#parts.isOnce;
    const followed = {
      id,
      discovered: new Map(),
      labels: {},
      since,
      isBehind,
      reading: undefined,
      fault: "",
    };
    this.#containers.set(id, followed);
    return followed;
  }

  async #read(followed: Followed, signal: AbortSignal): Promise<void> {
    const { intake, job, journal, isOnce } = this.#parts;
    const { id, since } = followed;
    const logs = new DockerLogs();
    try {
      const pieces = await this.#api.open(
        `${logsPath(id, since)}&follow=${isOnce ? 0 : 1}`,
        signal,
      );
      followed.fault = "";
      for await (const piece of pieces) {
        for (const line of logs.add(piece as Uint8Array)) this.#take(followed, line);
        await intake.room(job, signal);
      }
      if (!signal.aborted) for (const line of logs.end()) this.#take(followed, line);
    } catch (error) {
      if (signal.aborted || followed.fault === reasonOf(error)) return;
      followed.fault = reasonOf(error);
      journal.log("error", "the log of a container cannot be read", {
        container: id,
        error: followed.fault,
      });
    }
  }

  #take(followed: Followed, { stream, time, text }: DockerLine): void {
    const { intake, job, meter } = this.#parts;
    const [labels, source, before] = [
      followed.labels[stream],
      `cursor-${followed.id}`,
      followed.since,
    ];
    if (time === undefined) meter.count("promtail_docker_target_parsing_errors_total", 1);
    else if (time >= before) followed.since = time + 1n;
    intake.reached(source, positionOf(followed.since));
    if (labels === undefined) return;
    const reader = { source, positionAt: () => positionOf(time ?? before) };
    meter.count("promtail_docker_target_entries_total", 1);
    intake.take(
      job,
      new Entry(labels, time ?? intake.stamp(), text, { reader, start: this.#count++ }),
    );
  }
}

/** Promtail keeps the second, and sends its lines again after a restart. */
function positionOf(since: bigint): Position {
  return { offset: String(since / SECOND_NS), mark: String(since) };
}

function logsPath(id: string, since: bigint): string {
  const moment = `${since / SECOND_NS}.${String(since % SECOND_NS).padStart(9, "0")}`;
  return `/containers/${encodeURIComponent(id)}/logs?stdout=1&stderr=1&timestamps=1&since=${moment}`;
}
