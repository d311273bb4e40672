/** Enforces `limits_config` on entries that leave a pipeline. */
import { byteSize, sliceBytes } from "../lib/template/byte-text.ts";
import type { Clock } from "../ports/clock.ts";
import type { Meter } from "../ports/meter.ts";
import type { Batcher } from "./batcher.ts";
import type { AgentConfig } from "./config/config.ts";
import type { Entry } from "./entry.ts";
import { countDropped } from "./stage.ts";
import { TokenBucket } from "./stages/limit-and-sampling.ts";
import { TENANT_LABEL } from "./stages/tenant.ts";

export class Limits {
  readonly #deps: { readonly clock: Clock; readonly meter: Meter };
  readonly #clients: AgentConfig["clients"];
  readonly #bucket: TokenBucket | undefined;
  readonly #waits: boolean;
  /** The limits on streams per batch and bytes per line; 0 is unlimited. */
  readonly #streamsMax: number;
  readonly #lineMax: number;
  readonly #truncates: boolean;
  /** The rate limit pauses reading until this time. */
  pausedUntilMs = 0;

  constructor({ settings, clients }: AgentConfig, deps: { clock: Clock; meter: Meter }) {
    const number = (name: string) => Number(settings[`limits_config.${name}`]);
    const isOn = (name: string) => settings[`limits_config.${name}`] === true;
    this.#deps = deps;
    this.#clients = clients;
    this.#bucket = isOn("readline_rate_enabled")
      ? new TokenBucket(number("readline_rate"), number("readline_burst"), deps.clock.ticksMs())
      : undefined;
    this.#waits = !isOn("readline_rate_drop");
    this.#streamsMax = number("max_streams");
    this.#lineMax = number("max_line_size");
    this.#truncates = isOn("max_line_size_truncate");
  }

  get areDisabled(): boolean {
    return this.#bucket === undefined && this.#lineMax === 0 && this.#streamsMax === 0;
  }

  /** Returns false and counts the entry if it is dropped. May truncate a long line. */
  admit(entry: Entry, batcher: Batcher): boolean {
    if (!this.#isWithinRate() || !this.#isWithinSize(entry)) return false;
    if (this.#streamsMax === 0 || batcher.streamsWith(entry.labels) <= this.#streamsMax)
      return true;
    this.#count("dropped", "stream_limited", entry, byteSize(entry.line));
    return false;
  }

  #isWithinRate(): boolean {
    if (this.#bucket === undefined) return true;
    const now = this.#deps.clock.ticksMs();
    const waitMs = this.#bucket.take(now, this.#waits);
    if (waitMs < 0) countDropped(this.#deps, "global_rate_limiter_drop");
    if (waitMs > 0) this.pausedUntilMs = now + waitMs;
    return waitMs >= 0;
  }

  #isWithinSize(entry: Entry): boolean {
    const limit = this.#lineMax;
    if (limit === 0 || entry.line.length * 3 <= limit) return true;
    const size = byteSize(entry.line);
    if (size <= limit) return true;
    if (this.#truncates) {
      entry.line = sliceBytes(entry.line, 0, limit);
      this.#count("mutated", "line_too_long", entry, size - limit);
    } else this.#count("dropped", "line_too_long", entry, size);
    return this.#truncates;
  }

  #count(action: "dropped" | "mutated", reason: string, entry: Entry, bytes: number): void {
    const { meter } = this.#deps;
    for (const { host, tenant } of this.#clients) {
      const labels = { host, reason, tenant: entry.labels.get(TENANT_LABEL) ?? tenant };
      meter.count(`promtail_${action}_entries_total`, 1, labels);
      meter.count(`promtail_${action}_bytes_total`, bytes, labels);
    }
  }
}
