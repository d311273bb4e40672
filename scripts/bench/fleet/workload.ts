/**
 * Generates the logs that the fleet benchmark ingests. They imitate a cluster: 40 services of very
 * different volume, pods that come and go, and OpenTelemetry metadata on half of the services.
 * Words, field names and message templates are all derived from the seed.
 */
import { CorpusRandom } from "../corpus-random.ts";

export const START_SECONDS = Date.UTC(2024, 0, 1) / 1000;
/** The number of queries that are generated of each kind. */
export const DRAWS = 5;

const SERVICE_COUNT = 40;
const TEMPLATES_PER_SERVICE = 40;
const VOCABULARY_SIZE = 600;
const FORMATS = ["json", "logfmt", "nested", "access", "text"] as const;
export type Format = (typeof FORMATS)[number];

export interface WorkloadOptions {
  readonly seed: number;
  readonly lines: number;
  readonly days: number;
  /** About this many pods run at a time, instead of a few hundred. */
  readonly streams?: number | undefined;
}

/** Says when the lines were written, and which of them queries may search for. */
export interface Timeline {
  /** Unix seconds. */
  readonly startSeconds: number;
  /** Returns the seconds from the start to the line with this index. */
  offsetSeconds(index: number): number;
  /** Rises from 0 to 1 over the lines whose IDs are sampled. */
  sampledFraction(index: number): number;
}

export interface Entry {
  readonly labels: string;
  readonly seconds: number;
  readonly nanos: number;
  readonly line: string;
  readonly metadata: Readonly<Record<string, string>>;
}

export interface Service {
  readonly name: string;
  readonly namespace: string;
  readonly format: Format;
  readonly hasOtel: boolean;
  readonly replicas: number;
  /** How long a pod lives before it is replaced. */
  readonly podSeconds: number;
  /** The service's field names, by the kind of value. `rare` appears in only some lines. */
  readonly fields: Readonly<
    Record<"lowCardinality" | "highCardinality" | "numeric" | "rare" | "nestedObject", string>
  >;
  readonly message: () => string;
  /** Draws a word from the service's small set of values. */
  readonly drawCategory: () => string;
}

interface Pod {
  readonly labels: string;
  /** The OpenTelemetry resource attributes, which become structured metadata. */
  readonly resource: Readonly<Record<string, string>>;
}

export class Workload {
  readonly random: CorpusRandom;
  readonly spanSeconds: number;
  readonly namespaces: readonly string[];
  readonly services: readonly Service[];
  /**
   * `entries()` fills `wordCounts`, `requestIds` and `traceIds`, so that queries can search for
   * values that exist.
   */
  readonly wordCounts = new Map<string, number>();
  readonly requestIds: string[] = [];
  readonly traceIds: string[] = [];
  readonly #lines: number;
  readonly #streams: number | undefined;
  readonly #vocabulary: readonly string[];

  constructor({ seed, lines, days, streams }: WorkloadOptions) {
    this.random = new CorpusRandom(seed);
    this.#lines = lines;
    this.#streams = streams;
    this.spanSeconds = days * 86_400;
    this.#vocabulary = generateList(VOCABULARY_SIZE, () => this.#word());
    this.namespaces = generateList(5, () => this.#word());
    this.services = generateList(SERVICE_COUNT, (index) => this.#createService(index));
  }

  /**
   * Yields the entries oldest first. It also saves about DRAWS request and trace IDs, evenly spaced
   * over the timeline's sampled lines.
   */
  *entries(timeline = this.#evenTimeline()): Generator<Entry> {
    const { startSeconds } = timeline;
    const pods = new Map<string, Pod>();
    const lastReplicas = new Map<Service, number>();
    for (let index = 0; index < this.#lines; index++) {
      const service = this.services[this.#zipf(SERVICE_COUNT)]!;
      const second = timeline.offsetSeconds(index);
      const ms = Math.floor((startSeconds + second) * 1000);
      // Very many pods take turns, because chance would leave some without a line.
      const replica =
        this.#streams === undefined
          ? this.#intBelow(service.replicas)
          : ((lastReplicas.get(service) ?? 0) + 1) % service.replicas;
      lastReplicas.set(service, replica);
      const generation = Math.floor(second / service.podSeconds);
      const key = `${service.name}/${replica}/${generation}`;
      const level = this.#level();
      if (!pods.has(key)) pods.set(key, this.#createPod(service));
      const { labels, resource } = pods.get(key)!;
      const id = this.#chance(0.4) ? this.#uuid() : undefined;
      const trace = service.hasOtel &&
        this.#chance(0.4) && { trace_id: this.#hex(32), span_id: this.#hex(16) };
      const sampledFraction = Math.min(1, timeline.sampledFraction(index));
      // Subtracting 0.5 takes each sample from the middle of its share of the lines.
      const samplesDue = DRAWS * sampledFraction - 0.5;
      if (id && samplesDue > this.requestIds.length) this.requestIds.push(id);
      if (trace && samplesDue > this.traceIds.length) this.traceIds.push(trace.trace_id);
      yield {
        labels,
        line: this.#generateLine(service, new Date(ms).toISOString(), level, id),
        seconds: Math.floor(ms / 1000),
        nanos: (ms % 1000) * 1e6 + this.#intBelow(1e6),
        metadata: { detected_level: level, ...(service.hasOtel && resource), ...trace },
      };
    }
  }

  /** Spreads the lines evenly over the workload's days. */
  #evenTimeline(): Timeline {
    return {
      startSeconds: START_SECONDS,
      offsetSeconds: (index) => (this.spanSeconds * index) / this.#lines,
      sampledFraction: (index) => index / this.#lines,
    };
  }

  #generateLine(service: Service, time: string, level: string, id: string | undefined): string {
    const { name, fields, message, drawCategory } = service;
    const values = () => ({
      [fields.lowCardinality]: drawCategory(),
      [fields.numeric]: Number(this.#millis()),
      [fields.highCardinality]: `u${this.#zipf(5000)}`,
    });
    switch (this.#chance(0.02) ? "text" : service.format) {
      case "json":
        return JSON.stringify({
          time,
          level,
          msg: message(),
          ...values(),
          request_id: id,
          ...(this.#chance(0.2) && { [fields.rare]: this.#ip() }),
        });
      case "nested":
        return JSON.stringify({
          "@timestamp": time,
          level,
          message: message(),
          [fields.nestedObject]: values(),
          host: { name, ip: this.#ip() },
          id,
        });
      case "logfmt":
        return [
          `ts=${time} level=${level} caller=${drawCategory()}.go:${this.#zipf(300)}`,
          ` msg=${JSON.stringify(message())} ${fields.lowCardinality}=${drawCategory()}`,
          this.#chance(0.8) ? ` ${fields.numeric}=${this.#millis()}ms` : "",
          id ? ` req=${id}` : "",
        ].join("");
      case "access":
        return [
          `${this.#ip()} - - [${time}]`,
          `"${this.random.pick(["GET", "GET", "POST"])} /${drawCategory()}/${this.#zipf(9000)} HTTP/1.1"`,
          [200, 200, 200, 204, 304, 404, 499, 502][this.#zipf(8)],
          `${this.#zipf(90_000)} "-" "${drawCategory()}/1.${this.#zipf(9)} (X11; Linux x86_64)"`,
          `${this.#millis()} ${id ?? "-"}`,
        ].join(" ");
      case "text": {
        const frame = () =>
          `\n\tat org.${name}.${drawCategory()}(${drawCategory()}.java:${this.#zipf(400)})`;
        return [
          `${time} ${level.toUpperCase()} [worker-${this.#intBelow(16)}] org.${name}.${drawCategory()} - ${message()}`,
          id ? ` (${id})` : "",
          ...generateList(level === "error" ? 4 + this.#intBelow(12) : 0, frame),
        ].join("");
      }
    }
  }

  #createService(index: number): Service {
    const templates = generateList(TEMPLATES_PER_SERVICE, () => this.#createTemplate());
    const categories = generateList(4 + this.#intBelow(12), () => this.#word());
    // This is how often `#zipf` draws the service.
    const lineShare = Math.log((index + 2) / (index + 1)) / Math.log(SERVICE_COUNT + 1);
    return {
      name: this.#word(),
      // The rotation shifts after every five services, so that each namespace has all five formats.
      namespace: this.namespaces[(index + Math.floor(index / 5)) % 5]!,
      format: FORMATS[index % 5]!,
      hasOtel: index % 2 === 0,
      replicas:
        this.#streams === undefined ? 2 + this.#intBelow(12) : Math.ceil(this.#streams * lineShare),
      podSeconds: 3600 * (3 + this.#intBelow(20)),
      fields: {
        lowCardinality: this.#word(),
        numeric: this.#word(),
        highCardinality: this.#word(),
        rare: this.#word(),
        nestedObject: this.#word(),
      },
      message: () => templates[this.#zipf(TEMPLATES_PER_SERVICE)]!(),
      drawCategory: () => categories[this.#zipf(categories.length)]!,
    };
  }

  #createTemplate(): () => string {
    const words = generateList(
      3 + this.#intBelow(6),
      () => this.#vocabulary[this.#zipf(VOCABULARY_SIZE)]!,
    );
    const variable = this.random.pick([
      () => "",
      () => "",
      () => ` ${this.#intBelow(1e4)}`,
      () => ` ${this.#ip()}`,
      () => ` "${this.#vocabulary[this.#intBelow(9)]}"`,
    ]);
    const sentence = words.join(" ").replace(/^./, (first) => first.toUpperCase());
    return () => {
      // Only the second word is counted. Unlike the first, it appears in the line without a
      // capital.
      this.wordCounts.set(words[1]!, (this.wordCounts.get(words[1]!) ?? 0) + 1);
      return sentence + variable();
    };
  }

  #createPod({ name, namespace }: Service): Pod {
    return {
      labels: `{cluster="prod", namespace="${namespace}", pod="${name}-${this.#hex(9)}", service_name="${name}"}`,
      resource: {
        k8s_node_name: `node-${this.#intBelow(30)}`,
        k8s_pod_uid: this.#uuid(),
        service_version: `1.${this.#intBelow(40)}.0`,
        telemetry_sdk_language: "go",
      },
    };
  }

  #level(): string {
    const draw = this.random.next();
    if (draw < 0.75) return "info";
    if (draw < 0.9) return "debug";
    return draw < 0.97 ? "warn" : "error";
  }

  #word(): string {
    const syllable = () => "bcdfghklmnprstvz"[this.#intBelow(16)]! + "aeiou"[this.#intBelow(5)]!;
    return generateList(3 + this.#intBelow(2), syllable).join("");
  }

  #hex(digits: number): string {
    let text = "";
    while (text.length < digits)
      text += this.#intBelow(2 ** 32)
        .toString(16)
        .padStart(8, "0");
    return text.slice(0, digits);
  }

  #uuid(): string {
    return [8, 4, 4, 4, 12].map((digits) => this.#hex(digits)).join("-");
  }

  #ip(): string {
    return `10.${this.#zipf(8)}.${this.#zipf(40)}.${this.#intBelow(254) + 1}`;
  }

  /** Returns a duration between about 0.3 and 1,000 ms. Short durations are the most likely. */
  #millis(): string {
    return (Math.exp(this.random.next() * 8) / 3).toFixed(2);
  }

  #chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  #intBelow(bound: number): number {
    return this.random.int(0, bound - 1);
  }

  /**
   * Returns an integer in [0, bound). Small values are much more likely, as in a Zipf distribution.
   */
  #zipf(bound: number): number {
    return Math.floor((bound + 1) ** this.random.next()) - 1;
  }
}

function generateList<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index));
}
