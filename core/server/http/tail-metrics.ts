/** Metrics of active tails and the bytes that they send. */
import type { Meter } from "../../ports/meter.ts";
import type { TailFrame } from "./tail-session.ts";

/** The most distinct streams counted per tail. */
const STREAMS_MAX = 10_000;

export class TailMetrics {
  readonly #meter: Meter;
  readonly #tails = new Set<Set<string>>();

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  begin(): { sent(frame: TailFrame): void; end(): void } {
    const streams = new Set<string>();
    this.#tails.add(streams);
    this.#updateGauges();
    return {
      sent: ({ entries }) => {
        let bytes = 0;
        for (const { labels, line } of entries) {
          bytes += line.length;
          if (streams.size < STREAMS_MAX) streams.add(JSON.stringify(labels));
        }
        this.#meter.count("loki_querier_tail_bytes_total", bytes);
        this.#updateGauges();
      },
      end: () => {
        this.#tails.delete(streams);
        this.#updateGauges();
      },
    };
  }

  #updateGauges(): void {
    let streams = 0;
    for (const tail of this.#tails) streams += tail.size;
    this.#meter.gauge("loki_querier_tail_active", this.#tails.size);
    this.#meter.gauge("loki_querier_tail_active_streams", streams);
  }
}
