/** The metrics port: counters, gauges and histograms with labels. */
export interface Meter {
  /** Adds to a counter. `meter.count("loki_distributor_lines_received_total", 3, { tenant: "fake" })` */
  count(name: string, add: number, labels?: Readonly<Record<string, string>>): void;
  /** Sets a gauge. */
  gauge(name: string, value: number, labels?: Readonly<Record<string, string>>): void;
  /** Records an observation in a histogram `times` times, once by default. */
  observe(
    name: string,
    value: number,
    labels?: Readonly<Record<string, string>>,
    times?: number,
  ): void;
}

/** A meter that discards everything, for tests and tools. */
export const NOOP_METER: Meter = { count() {}, gauge() {}, observe() {} };
