/**
 * Live tail: receives new log lines over a WebSocket. Lines go into a deduplicating buffer, which a
 * timer (the render tick) copies to the displayed list unless the user has paused.
 *
 * After a disconnect, the tail reconnects and "backfills" the gap with an ordinary range query. The
 * server drops lines if the client is too slow. Their time range is collected in `dropped`, and is
 * backfilled when the user asks for it.
 */
import { batch, signal } from "@preact/signals";
import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import { maxBigInt, minBigInt } from "../../../core/model/bigints.ts";
import { pluralize } from "../text/format-number.ts";
import { encodeForm, errorMessage } from "./api.ts";
import { credentials } from "./credentials.ts";
import { fetchLines } from "./fetch-lines.ts";
import type { Line } from "./line.ts";
import { notify } from "./notice.ts";
import { isPaused, lineSample, lines, RENDER_INTERVAL_MS, SAMPLE_LINES } from "./search.ts";
import { loadSession } from "./session.ts";
import { flattenStreams, type Stream } from "./streams.ts";
import { MAX_LIVE_LINES, TailBuffer } from "./tail-buffer.ts";
import { nowNs, type TimeBounds } from "./time-range.ts";
import { serverUrl, view } from "./view.ts";

/**
 * One WebSocket message. `dropped_more` counts dropped lines that `dropped_entries` does not list.
 */
interface Frame {
  readonly streams?: readonly Stream[];
  readonly dropped_entries?: readonly { timestamp: string }[];
  readonly dropped_more?: number;
}

const BACKOFF = { minMs: 500, maxMs: 15_000 };
/** The number of render ticks between updates of the sidebar's fields and the line rate. */
const SAMPLE_TICKS = 20;
/** The number of render ticks between screen reader announcements. */
const ANNOUNCE_TICKS = 100;
/** A backfill extends this far past its gap, because agents batch lines and clocks differ. */
const BACKFILL_MARGIN_NS = 30_000_000_000n;
const HOUR_NS = 3_600_000_000_000n;

export class LiveTail {
  /** Why there is no connection; "" when there is one. */
  readonly connectionError = signal("connecting");
  /** Lines that the list does not show yet. */
  readonly unseenLineCount = signal(0);
  readonly linesPerSecond = signal(0);
  readonly announcement = signal("");
  readonly dropped = signal<(TimeBounds & { count: number }) | undefined>(undefined);
  /** After a reconnect, the time from which the backfill has read. Lines that came late may be older. */
  readonly completeSince = signal<bigint | undefined>(undefined);
  readonly #query: string;
  readonly #controller = new AbortController();
  readonly #timer = setInterval(() => this.#render(), RENDER_INTERVAL_MS);
  #socket: WebSocket | undefined;
  #buffer = new TailBuffer();
  /** A backfill starts no earlier than this: the start of the tail, or the last Clear. */
  #since = nowNs();
  /** The time of the socket's last activity; undefined until it has opened. */
  #lastActivity: bigint | undefined;
  /** The start of a gap that has not been backfilled. */
  #gapStart: bigint | undefined;
  #failures = 0;
  #ticks = 0;
  #unrenderedLines = 0;
  /** The lines received since the rate was last computed. */
  #recent = { lines: 0, sinceMs: Date.now() };
  #unannounced = { lines: 0, errors: 0 };

  constructor(query: string) {
    this.#query = query;
    this.#connect();
  }

  end(): void {
    this.#controller.abort();
    clearInterval(this.#timer);
    this.#socket?.close();
  }

  clear(): void {
    this.#buffer = new TailBuffer();
    this.#since = nowNs();
    this.#unrenderedLines = 0;
    this.dropped.value = this.completeSince.value = undefined;
    lines.value = [];
    isPaused.value = false;
  }

  /** Appends a visual marker to the list, so that the user can see which lines arrive after it. */
  mark(): void {
    const labels = { stream: {}, metadata: {}, parsed: {} };
    this.#buffer.add([
      { time: String(nowNs()), text: "your mark", labels, level: "none", isMark: true },
    ]);
    this.#unrenderedLines++;
  }

  async fetchDropped(): Promise<void> {
    const { value: bounds } = this.dropped;
    // Keep the warning if the server dropped more lines during the backfill.
    if (bounds && (await this.#backfill(bounds)) && this.dropped.value === bounds)
      this.dropped.value = undefined;
  }

  /** Also reads the lines that arrived during a gap with a timestamp from the hour before it. */
  async fetchLateLines(): Promise<void> {
    const end = this.completeSince.value;
    if (
      end &&
      (await this.#backfill({ start: end - HOUR_NS, end })) &&
      this.completeSince.value === end
    )
      this.completeSince.value = undefined;
  }

  /** Adds the lines of a time range to the buffer. Returns whether the query succeeded. */
  async #backfill({ start, end }: TimeBounds): Promise<boolean> {
    const { signal } = this.#controller;
    try {
      const found = await fetchLines(
        { query: this.#query, start, end, limit: MAX_LIVE_LINES },
        signal,
      );
      this.#recordAdded(this.#buffer.add(found.reverse(), { needsSorting: true }));
      return true;
    } catch (error) {
      if (!signal.aborted) notify(`lines are missing: ${errorMessage(error)}`);
      return false;
    }
  }

  #connect(): void {
    if (this.#controller.signal.aborted) return;
    const form = encodeForm({ query: this.#query, start: this.#gapStart });
    const socket = new WebSocket(
      `${serverUrl().replace(/^http/, "ws")}/loki/api/v1/tail?${form}`,
      buildSubprotocols(),
    );
    this.#socket = socket;
    socket.onopen = async () => {
      this.connectionError.value = "";
      this.#lastActivity = nowNs();
      if (this.#gapStart) this.completeSince.value = this.#gapStart;
      const isFilled =
        this.#gapStart &&
        (await this.#backfill({ start: this.#gapStart, end: nowNs() + BACKFILL_MARGIN_NS }));
      // Keep the gap if the connection was lost again during the backfill.
      if (isFilled && this.connectionError.value === "") this.#gapStart = undefined;
    };
    socket.onmessage = ({ data }) => this.#handleFrame(JSON.parse(data));
    socket.onclose = ({ reason }) => {
      if (this.#controller.signal.aborted) return;
      const hint = this.#lastActivity
        ? "connection lost"
        : "no connection (a proxy must forward WebSockets and the Host header)";
      this.connectionError.value = `${reason || hint}; reconnecting`;
      if (this.#lastActivity)
        this.#gapStart ??= maxBigInt(this.#since, this.#lastActivity - BACKFILL_MARGIN_NS);
      // A WebSocket does not expose a 401, so detect it with an HTTP request.
      loadSession().catch(() => {});
      this.#failures++;
      setTimeout(() => this.#connect(), backoffMs(BACKOFF, this.#failures));
    };
  }

  #handleFrame({
    streams = [],
    dropped_entries: listed = [],
    dropped_more: unlisted = 0,
  }: Frame): void {
    this.#lastActivity = nowNs();
    this.#failures = 0;
    this.#recordAdded(this.#buffer.add(flattenStreams(streams)));
    if (listed.length + unlisted === 0) return;
    const { value: before } = this.dropped;
    const times = listed.map(({ timestamp }) => BigInt(timestamp));
    // The times of unlisted drops are unknown, so the range covers the whole tail so far.
    if (unlisted > 0) times.push(this.#since, this.#lastActivity);
    if (before) times.push(before.start, before.end - 1n);
    const count = (before?.count ?? 0) + listed.length + unlisted;
    this.dropped.value = {
      start: times.reduce(minBigInt),
      end: times.reduce(maxBigInt) + 1n,
      count,
    };
  }

  #recordAdded(added: readonly Line[]): void {
    this.#unrenderedLines += added.length;
    // Lines from before the start of the tail do not count towards the rate.
    this.#recent.lines += added.filter(({ time }) => BigInt(time) >= this.#since).length;
    this.#unannounced.lines += added.length;
    this.#unannounced.errors += added.filter(({ level }) => level === "error").length;
  }

  #render(): void {
    if (document.hidden) return;
    batch(() => {
      if (this.#unrenderedLines > 0 && !isPaused.value) {
        lines.value = this.#buffer.all();
        this.#unrenderedLines = 0;
      }
      this.unseenLineCount.value = this.#unrenderedLines;
      if (++this.#ticks % SAMPLE_TICKS === 0 || lineSample.value.length === 0)
        this.#updateSampleAndRate();
      if (this.#ticks % ANNOUNCE_TICKS !== 0) return;
      const { lines: count, errors } = this.#unannounced;
      this.announcement.value =
        count === 0 ? "" : `${pluralize(count, "new line")}, ${pluralize(errors, "error")}`;
      this.#unannounced = { lines: 0, errors: 0 };
    });
  }

  #updateSampleAndRate(): void {
    if (lineSample.value.at(-1) !== lines.value.at(-1))
      lineSample.value = lines.value.slice(-SAMPLE_LINES);
    this.linesPerSecond.value = Math.round(
      this.#recent.lines / Math.max(1, (Date.now() - this.#recent.sinceMs) / 1000),
    );
    this.#recent = { lines: 0, sinceMs: Date.now() };
  }
}

/** Browsers cannot set WebSocket headers, so they are sent as subprotocols. */
function buildSubprotocols(): string[] {
  const headers = {
    tenant: view.value.tenant,
    authorization: credentials.value,
    flags: "categorize-labels",
  };
  const base64Url = (text: string) =>
    btoa(text).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  const present = Object.entries(headers).filter(([, value]) => value !== "");
  return ["lokits.v1", ...present.map(([name, value]) => `lokits.${name}.${base64Url(value)}`)];
}
