/**
 * Generates the pushes of a Kubernetes cluster: each node's agent sends one batch a second, with a
 * line or two for dozens of streams. The streams' rates follow Zipf's law, and pods are replaced.
 */
import { mean, sum } from "../../harness/statistics.ts";
import { CorpusRandom } from "../corpus-random.ts";
import { encodePushes, type PushBody } from "./pushes.ts";
import type { Entry, Service, Workload } from "./workload.ts";

export const NODES = 50;
/** The variable parts of a generated line: its timestamp and its request ID. */
const VARIABLE = /(\d{4}-\d\d-\d\dT[\d:.]+Z|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})/;
const UUID_LENGTH = 36;
const TRACE_BYTES = "trace_id".length + 32 + "span_id".length + 16;
/** Each of the largest services has this many of the busiest streams. */
const BUSY_STREAMS_PER_SERVICE = 4;
const BUSY_STREAMS = 40;

/** Sample lines are sent repeatedly with new times and IDs, which costs less than generating them. */
interface SampleLine {
  /** The elements at odd positions are variable. */
  readonly parts: readonly string[];
  readonly hasTrace: boolean;
  readonly bytes: number;
}

export interface ServiceSample {
  readonly service: Service;
  readonly lines: readonly SampleLine[];
  readonly meanBytes: number;
}

/** Consumes the workload's entries. The largest service comes first. */
export function sampleServices(workload: Workload): ServiceSample[] {
  const getName = ({ labels }: Entry) => /service_name="(\w+)"/.exec(labels)![1]!;
  return Array.from(Map.groupBy([...workload.entries()], getName), ([name, entries]) => {
    const lines = entries.map(({ line, metadata }) => {
      const hasTrace = metadata.trace_id !== undefined;
      const bytes = line.length + (hasTrace ? TRACE_BYTES : 0);
      return { parts: line.split(VARIABLE), hasTrace, bytes };
    });
    const service = workload.services.find((candidate) => candidate.name === name)!;
    return { service, lines, meanBytes: mean(lines.map(({ bytes }) => bytes)) };
  }).sort((a, b) => b.lines.length - a.lines.length);
}

export interface FleetSize {
  readonly seed: number;
  /** The streams that are active at a time. */
  readonly streams: number;
  readonly gbPerDay: number;
  /** The mean lifetime of a pod. */
  readonly podSeconds: number;
}

/** A container, whose labels change when its pod is replaced. */
interface Container {
  readonly sample: ServiceSample;
  linesPerSecond: number;
  /** The lines that it has yet to write. */
  dueLines: number;
  nextLine: number;
  labels: string;
  podEndSecond: number;
}

/** Equal arguments give equal pushes, but for their times. */
export class NodeAgents {
  /** What the pushes so far contain. */
  readonly linesByService = new Map<string, number>();
  bytes = 0;
  streams = 0;
  /** The seconds for which all nodes have pushed. */
  elapsedSeconds = 0;
  /** The IDs of a recent line. */
  requestId = "";
  traceId = "";
  readonly #size: FleetSize;
  readonly #startSeconds: number;
  readonly #random: CorpusRandom;
  readonly #containersByNode: Container[][];
  #nextNode = 0;
  #batchSeconds = 1;

  constructor(samples: readonly ServiceSample[], size: FleetSize, startSeconds: number) {
    this.#size = size;
    this.#startSeconds = startSeconds;
    const random = new CorpusRandom(size.seed);
    this.#random = random;
    const containers = Array.from({ length: size.streams }, (_, rank): Container => {
      const drawn = Math.floor((samples.length + 1) ** random.next()) - 1;
      const index = rank < BUSY_STREAMS ? Math.floor(rank / BUSY_STREAMS_PER_SERVICE) : drawn;
      return {
        sample: samples[index % samples.length]!,
        linesPerSecond: 1 / (rank + 1),
        dueLines: random.next(),
        nextLine: random.int(0, 1 << 20),
        labels: "",
        podEndSecond: 0,
      };
    });
    const bytes = sum(containers.map((item) => item.linesPerSecond * item.sample.meanBytes));
    for (const item of containers) item.linesPerSecond *= (size.gbPerDay * 1e9) / 86_400 / bytes;
    const byNode = new Map<number, Container[]>();
    containers.forEach((item, rank) => {
      byNode.getOrInsertComputed(rank % NODES, () => []).push(item);
    });
    this.#containersByNode = [...byNode.values()];
  }

  /** The seconds for which any node has pushed. */
  get startedSeconds(): number {
    return this.elapsedSeconds + (this.#nextNode > 0 ? this.#batchSeconds : 0);
  }

  /**
   * Returns the next node's batch, which is empty if it had no lines. A new length applies from the
   * first node on.
   */
  nextBatch(seconds: number, encode = encodePushes): { node: number; bodies: PushBody[] } {
    const node = this.#nextNode;
    if (node === 0) this.#batchSeconds = seconds;
    const bodies = [...encode(this.#generateEntries(node, this.elapsedSeconds))];
    this.#nextNode = (node + 1) % NODES;
    if (this.#nextNode === 0) this.elapsedSeconds += this.#batchSeconds;
    return { node, bodies };
  }

  *#generateEntries(node: number, second: number): Generator<Entry> {
    const random = this.#random;
    const firstSeconds = this.#startSeconds + second;
    const timePrefixes = Array.from({ length: this.#batchSeconds }, (_, offset) =>
      new Date(1000 * (firstSeconds + offset)).toISOString().slice(0, -4),
    );
    for (const container of this.#containersByNode[node] ?? []) {
      container.dueLines += 2 * this.#batchSeconds * container.linesPerSecond * random.next();
      const count = Math.floor(container.dueLines);
      if (count === 0) continue;
      container.dueLines -= count;
      if (second >= container.podEndSecond) this.#replacePod(container, node, second);
      const { service, lines } = container.sample;
      this.linesByService.set(service.name, (this.linesByService.get(service.name) ?? 0) + count);
      for (let index = 0; index < count; index++) {
        const { parts, hasTrace, bytes } = lines[container.nextLine++ % lines.length]!;
        const offset = (this.#batchSeconds * (index + random.next())) / count;
        const seconds = firstSeconds + Math.floor(offset);
        const nanos = 1 + Math.floor((offset % 1) * 999_999_000);
        const timePrefix = timePrefixes[Math.floor(offset)];
        const time = `${timePrefix}${String(Math.floor(nanos / 1e6)).padStart(3, "0")}Z`;
        let line = parts[0]!;
        for (let part = 1; part < parts.length; part += 2) {
          const isId = parts[part]!.length === UUID_LENGTH;
          if (isId) this.requestId = this.#drawUuid();
          line += (isId ? this.requestId : time) + parts[part + 1]!;
        }
        if (hasTrace) this.traceId = random.hex(32);
        const metadata = hasTrace ? { trace_id: this.traceId, span_id: random.hex(16) } : {};
        this.bytes += bytes;
        yield { labels: container.labels, seconds, nanos, line, metadata };
      }
    }
  }

  /** The labels are those that Promtail's Helm chart sets. */
  #replacePod(container: Container, node: number, second: number): void {
    const random = this.#random;
    const { name, namespace } = container.sample.service;
    const pod = `${name}-${random.hex(10)}-${random.hex(5)}`;
    const labels = {
      app: name,
      cluster: "prod",
      container: name,
      filename: `/var/log/pods/${namespace}_${pod}_${this.#drawUuid()}/${name}/0.log`,
      job: `${namespace}/${name}`,
      namespace,
      node_name: `node-${node}`,
      pod,
      service_name: name,
      stream: "stdout",
    };
    const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
    container.labels = `{${pairs.join(", ")}}`;
    container.podEndSecond = second - this.#size.podSeconds * Math.log(1 - random.next());
    this.streams++;
  }

  #drawUuid(): string {
    return [8, 4, 4, 4, 12].map((digits) => this.#random.hex(digits)).join("-");
  }
}
