/**
 * `query_ingesters_within`: what ended longer ago is in the store, so that ingesters are spared the question. Where they do
 * have older lines, as after a push of old logs, they are asked all the same; whether they have is looked up now and then.
 */
import type { StreamId } from "../../model/block.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsOf } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import type { IngestersSource } from "./ingesters-source.ts";

/** Long enough for the pieces of one query; lines that were just pushed are not hidden for longer. */
const LOOK_MS = 1000;
/** Tenants whose answer is kept; the one that was asked for longest ago makes room. */
const TENANTS_MAX = 10_000;

interface Known {
  readonly untilMs: number;
  readonly hasOlder: Promise<boolean>;
}

export class IngestersWithin implements LogSource {
  readonly #all: IngestersSource;
  readonly #clock: Clock;
  readonly #withinMs: number;
  readonly #known = new Map<Tenant, Known>();

  /** With 0 they are asked for every time. */
  constructor(all: IngestersSource, options: { readonly withinMs: number; readonly clock: Clock }) {
    this.#all = all;
    this.#withinMs = options.withinMs;
    this.#clock = options.clock;
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    return (await this.#isWithin(select)) ? await this.#all.streams(select) : [];
  }

  async labelNames(select: Select): Promise<string[]> {
    return (await this.#isWithin(select)) ? await this.#all.labelNames(select) : [];
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    return (await this.#isWithin(select)) ? await this.#all.labelValues(select, name) : [];
  }

  async series(select: Select): Promise<StreamId[]> {
    return (await this.#isWithin(select)) ? await this.#all.series(select) : [];
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    return (await this.#isWithin(select)) ? await this.#all.volume(select) : [];
  }

  async chunkNames(select: Select): Promise<string[]> {
    return (await this.#isWithin(select)) ? await this.#all.chunkNames(select) : [];
  }

  async #isWithin({ tenant, through }: Select): Promise<boolean> {
    const edge = this.#clock.now() - nsOf(this.#withinMs);
    if (this.#withinMs <= 0 || through > edge) return true;
    const nowMs = this.#clock.ticksMs();
    let known = this.#known.get(tenant);
    if (known === undefined || known.untilMs <= nowMs) {
      this.#known.delete(tenant);
      known = { untilMs: nowMs + LOOK_MS, hasOlder: this.#all.hasBefore(tenant, edge) };
      this.#known.set(tenant, known);
      if (this.#known.size > TENANTS_MAX) this.#known.delete(this.#known.keys().next().value!);
    }
    return await known.hasOlder;
  }
}
