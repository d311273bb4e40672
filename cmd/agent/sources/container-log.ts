/** The requests for one container's log. */
import { SECOND_NS } from "../../../core/agent/sources/docker-cursor.ts";
import { parseRfc3339 } from "../../../core/lib/go/rfc3339.ts";
import { type DockerApi, withTimeout } from "./docker-api.ts";

interface LogRequest {
  readonly sinceNs: bigint;
  readonly tail?: number;
  readonly follows?: boolean;
}

interface Inspection {
  readonly State?: { readonly StartedAt?: string };
  readonly HostConfig?: { readonly LogConfig?: { Type: string; Config?: Record<string, string> } };
}

export interface LogResponse {
  readonly chunks: AsyncIterable<Uint8Array>;
  readonly isPodman: boolean;
  /** Before Docker 24, a request may omit compressed files, and a follower may repeat lines or stall. */
  readonly isOldDaemon: boolean;
  /** The time of the first line. It is not awaited if the log is followed. */
  readonly firstNs: bigint | undefined;
  close(): void;
}

/** Enough for a frame's header and a timestamp. */
const HEAD_BYTES = 48;
/** The file size of the driver `local`, and of the cache that Docker keeps for remote drivers. */
const DEFAULT_FILE_BYTES = 20e6;
/** The drivers that by default neither rotate nor compress a file. */
const UNROTATED_DRIVERS = ["json-file", "journald"];
const MAX_PROBES = 100;
const MAX_TAIL = 2 ** 28;

export class ContainerLog {
  readonly #api: DockerApi;
  readonly #path: string;

  constructor(api: DockerApi, id: string) {
    this.#api = api;
    this.#path = `/containers/${encodeURIComponent(id)}`;
  }

  async open({ sinceNs, tail, follows }: LogRequest, signal: AbortSignal): Promise<LogResponse> {
    const query = new URLSearchParams({
      stdout: "1",
      stderr: "1",
      timestamps: "1",
      since: formatTime(sinceNs),
      follow: follows ? "1" : "0",
      ...(tail !== undefined && { tail: `${tail}` }),
    });
    const response = await this.#api.open(`${this.#path}/logs?${query}`, signal);
    const rest: AsyncIterableIterator<Uint8Array> = response[Symbol.asyncIterator]();
    let head = Buffer.alloc(0);
    while (!follows && head.length < HEAD_BYTES) {
      const { done, value } = await rest.next();
      if (done) break;
      head = Buffer.concat([head, value]);
    }
    // A container without a terminal has eight bytes in front of each line.
    const start = head[0]! < "0".charCodeAt(0) ? 8 : 0;
    return {
      chunks: prepend(head, rest),
      isPodman: "libpod-api-version" in response.headers,
      isOldDaemon: /^Docker\/(1\d|2[0-3])\.\S+ \(linux\)/.test(`${response.headers.server}`),
      firstNs: parseRfc3339(head.toString("latin1", start, HEAD_BYTES).split(" ")[0]!),
      close: () => void response.destroy(),
    };
  }

  /** Returns the time of the last line, unless it is before `sinceNs`. The daemon scans nothing for this. */
  async findLastNs(sinceNs: bigint, signal: AbortSignal): Promise<bigint | undefined> {
    const { firstNs, chunks } = await this.open({ sinceNs, tail: 1 }, withTimeout(signal));
    // Until this request ends, old daemons give its decompressed files to others, even after a rotation.
    for await (const _ of chunks);
    return firstNs;
  }

  /**
   * Opens the log at `sinceNs` or earlier. Old daemons omit all compressed files if the oldest of them
   * ends before that time, so their whole log is opened unless the response begins before `readNs`.
   */
  async openExisting(
    { sinceNs, readNs }: { sinceNs: bigint; readNs: bigint },
    signal: AbortSignal,
  ): Promise<LogResponse> {
    const response = await this.open({ sinceNs }, signal);
    if (!response.isOldDaemon || sinceNs === 0n || (response.firstNs ?? 0n) <= readNs)
      return response;
    const config = (await this.#inspect(signal)).HostConfig?.LogConfig;
    const isPlain = UNROTATED_DRIVERS.includes(config?.Type ?? "json-file");
    if (isPlain && config?.Config?.["compress"] !== "true") return response;
    response.close();
    return await this.open({ sinceNs: 0n }, signal);
  }

  /**
   * Opens a damaged log at its earliest line since `sinceNs`, or at any line before `readNs`. The
   * daemon stops at the damage, or skips lines after it, unless `tail` starts behind it, so this searches for that number.
   */
  async openBehindDamage(
    { sinceNs, readNs }: { sinceNs: bigint; readNs: bigint },
    signal: AbortSignal,
  ): Promise<LogResponse | undefined> {
    let best: LogResponse | undefined;
    let tail = 0;
    for (let probes = 0, step = 1; step > 0 && probes < MAX_PROBES && tail < MAX_TAIL; probes++) {
      let response = await this.open({ sinceNs: 0n, tail: tail + step }, signal);
      // A damaged line gives nothing, and there may be unread lines before it too.
      if (response.firstNs === undefined) {
        response.close();
        response = await this.open({ sinceNs: 0n, tail: tail + step + 1 }, signal);
      }
      const { firstNs = -1n } = response;
      if (firstNs >= sinceNs) tail += step;
      step = firstNs >= sinceNs ? 2 * step : step >> 1;
      // Lines that were written meanwhile can make a longer tail start later.
      const isBetter = firstNs >= sinceNs && firstNs <= (best?.firstNs ?? firstNs);
      (isBetter ? best : response)?.close();
      if (isBetter) best = response;
      if (isBetter && firstNs < readNs) return best;
    }
    if (best === undefined || tail < 2) return best;
    // The longest tail may start at the damage itself, and then lacks some of the lines behind it.
    const shorter = await this.open({ sinceNs: 0n, tail: tail - 1 }, signal);
    const { firstNs = -1n } = shorter;
    const isEarlier = firstNs >= sinceNs && firstNs < best.firstNs!;
    (isEarlier ? best : shorter).close();
    return isEarlier ? shorter : best;
  }

  /** Whether an ordinary request misses the first lines since this time. */
  async hidesLinesSince(sinceNs: bigint, signal: AbortSignal): Promise<boolean> {
    const plain = await this.open({ sinceNs }, signal);
    plain.close();
    const searched = await this.openBehindDamage({ sinceNs, readNs: plain.firstNs ?? 0n }, signal);
    searched?.close();
    return searched !== undefined && searched.firstNs! < (plain.firstNs ?? Infinity);
  }

  /** Returns when the container last started, if its driver is `json-file`. */
  async findJsonStartNs(signal: AbortSignal): Promise<bigint | undefined> {
    const { State, HostConfig } = await this.#inspect(signal);
    return HostConfig?.LogConfig?.Type === "json-file"
      ? parseRfc3339(State?.StartedAt ?? "")
      : undefined;
  }

  /** Returns the size at which the log is rotated, or 0 if the daemon does not tell. */
  async findFileBytes(signal: AbortSignal): Promise<number> {
    const config = (await this.#inspect(signal)).HostConfig?.LogConfig;
    if (config === undefined) return 0;
    const size = config.Config?.["max-size"] ?? config.Config?.["cache-max-size"] ?? "";
    const [, number, unit = ""] = /^([\d.]+) ?([kmg]?)/.exec(size.toLowerCase()) ?? [];
    if (number !== undefined) return Number(number) * 1000 ** ["", "k", "m", "g"].indexOf(unit);
    return UNROTATED_DRIVERS.includes(config.Type) ? Infinity : DEFAULT_FILE_BYTES;
  }

  /** A socket's proxy may refuse this request and still allow those for logs. */
  #inspect(signal: AbortSignal): Promise<Inspection> {
    return this.#api.get<Inspection>(`${this.#path}/json`, signal).catch(() => ({}));
  }
}

async function* prepend(
  head: Uint8Array,
  rest: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield head;
  yield* rest;
}

function formatTime(ns: bigint): string {
  return `${ns / SECOND_NS}.${String(ns % SECOND_NS).padStart(9, "0")}`;
}
