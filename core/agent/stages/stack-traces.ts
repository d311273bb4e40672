/**
 * The `stack_traces` stage: joins the lines of each record, such as a message and its stack trace,
 * into one entry.
 *
 * A source may interleave several streams, such as stdout and stderr, but has one read position.
 * Its lines therefore leave the stage in order, and only up to a point that no trace spans. Reading
 * on from there after a crash repeats no line and cuts no trace.
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import { parseByteSize } from "../../lib/go/byte-size.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { RecordGrouper } from "../../lib/log-format/record-grouper.ts";
import { MAX_TRACE_LINES } from "../../lib/log-format/stack-trace.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Entry } from "../entry.ts";
import type { BufferingStage, Next, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";

export const STACK_TRACES_SCHEMA = { max_size: "any" } as const;

/** Below Loki 3's default `max_line_size`. */
export const DEFAULT_MAX_TRACE_BYTES = 200_000;
/** A trace ends when its stream has been silent for this long. */
const SILENCE_MS = 1000;
/** A logger prints its message and the trace within this time. */
const PAUSE_MS = 100;
/** The limits on what one source may have waiting. */
const MAX_DELAY_MS = 5000;
const MAX_WAITING_LINES = 2 * MAX_TRACE_LINES;
const MAX_WAITING_CHARS = 1 << 20;

export class StackTracesStage implements BufferingStage {
  readonly #clock: Clock;
  readonly #maxBytes: number;
  readonly #sources = new Map<string, SourceQueue>();

  constructor(config: YamlValue, { clock }: Pick<StageDeps, "clock">) {
    const { max_size: size = DEFAULT_MAX_TRACE_BYTES } = decodeStage(config, STACK_TRACES_SCHEMA);
    const maxBytes = parseByteSize(String(size));
    if (!maxBytes) throw new GoError(`max_size is "${size}", want a size such as 64KB`);
    this.#maxBytes = maxBytes;
    this.#clock = clock;
  }

  run(entry: Entry, next: Next): void {
    const key = entry.origin?.reader.source ?? entry.labels.text;
    let queue = this.#sources.get(key);
    if (queue === undefined) {
      queue = new SourceQueue(this.#maxBytes);
      this.#sources.set(key, queue);
    }
    queue.add(entry, this.#clock.ticksMs(), next);
  }

  tick(next: Next): void {
    const nowMs = this.#clock.ticksMs();
    for (const [key, queue] of this.#sources) {
      queue.expire(nowMs, next);
      if (queue.isIdle) this.#sources.delete(key);
    }
  }

  end(next: Next): void {
    for (const queue of this.#sources.values()) queue.release(next, () => true);
  }

  *bufferedEntries(): Iterable<Entry> {
    for (const { lines } of this.#sources.values()) for (const { entry } of lines) yield entry;
  }
}

interface Stream {
  readonly grouper: RecordGrouper<WaitingLine>;
  lastTime: bigint;
  lastArrivalMs: number;
}

interface WaitingLine {
  readonly entry: Entry;
  readonly stream: Stream;
  readonly arrivalMs: number;
  /** The lines that form one event with this one, once they are known. */
  group: readonly WaitingLine[] | undefined;
}

function assignGroup(group: readonly WaitingLine[]): void {
  for (const line of group) line.group = group;
}

/** The lines of one source that have not left the stage. */
class SourceQueue {
  readonly lines: WaitingLine[] = [];
  readonly #streams = new Map<string, Stream>();
  readonly #maxBytes: number;
  #chars = 0;
  /** How many of the first lines have their group, and how many of those groups reach further. */
  #groupedCount = 0;
  #spanningGroups = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isIdle(): boolean {
    return this.lines.length === 0 && this.#streams.size === 0;
  }

  add(entry: Entry, arrivalMs: number, next: Next): void {
    let stream = this.#streams.get(entry.labels.text);
    if (stream === undefined) {
      const grouper = new RecordGrouper(assignGroup);
      stream = { grouper, lastTime: entry.time, lastArrivalMs: arrivalMs };
      this.#streams.set(entry.labels.text, stream);
    }
    // A file's lines may carry the time of reading, which pauses while the sink is full.
    const gapMs = entry.origin?.reader.hasMore ? 0 : Number(entry.time - stream.lastTime) / 1e6;
    if (gapMs > MAX_DELAY_MS) stream.grouper.flush();
    stream.lastTime = entry.time;
    stream.lastArrivalMs = arrivalMs;
    const line = { entry, stream, arrivalMs, group: undefined };
    this.lines.push(line);
    this.#chars += entry.line.length;
    stream.grouper.add(line, entry.line, gapMs > PAUSE_MS);
    this.release(next, this.#isFull);
  }

  expire(nowMs: number, next: Next): void {
    this.release(
      next,
      ({ entry, stream }) =>
        !entry.origin?.reader.hasMore &&
        (nowMs - stream.lastArrivalMs >= (stream.grouper.isRoutine ? PAUSE_MS : SILENCE_MS) ||
          nowMs - this.lines[0]!.arrivalMs >= MAX_DELAY_MS),
    );
    // An active stream is kept, because its grouper has learnt whether its records have times.
    const waiting = new Set(this.lines.map(({ stream }) => stream));
    for (const [key, stream] of this.#streams)
      if (!waiting.has(stream) && nowMs - stream.lastArrivalMs >= SILENCE_MS)
        this.#streams.delete(key);
  }

  /** Emits what is complete. `isDue` decides whether to stop waiting for an undecided line. */
  release(next: Next, isDue: (line: WaitingLine) => boolean): void {
    const { lines } = this;
    while (this.#groupedCount < lines.length) {
      const line = lines[this.#groupedCount]!;
      if (line.group === undefined && isDue(line)) line.stream.grouper.flush();
      if (line.group === undefined) return;
      this.#groupedCount++;
      if (line === line.group[0]) this.#spanningGroups++;
      if (line === line.group.at(-1)) this.#spanningGroups--;
      if (this.#spanningGroups > 0) continue;
      for (; this.#groupedCount > 0; this.#groupedCount--) {
        const first = lines.shift()!;
        if (first === first.group![0]) this.#emit(first.group!, next);
      }
    }
  }

  readonly #isFull = () => this.lines.length > MAX_WAITING_LINES || this.#chars > MAX_WAITING_CHARS;

  #emit(group: readonly WaitingLine[], next: Next): void {
    const entries = group.map(({ entry }) => entry);
    for (const { line } of entries) this.#chars -= line.length;
    for (const entry of entries.length === 1 ? entries : join(entries, this.#maxBytes)) next(entry);
  }
}

/** Joins a trace into as few entries as the size allows, without the blank lines around it. */
function join(entries: readonly Entry[], maxBytes: number): Entry[] {
  const hasText = ({ line }: Entry) => line.trim() !== "";
  const trace = entries.slice(entries.findIndex(hasText), entries.findLastIndex(hasText) + 1);
  const joined: Entry[] = [];
  let bytes = Infinity;
  let separator = "";
  for (const entry of trace) {
    const size = utf8Size(entry.line);
    bytes += separator.length + size;
    if (bytes <= maxBytes) joined.at(-1)!.line += separator + entry.line;
    else {
      joined.push(entry);
      bytes = size;
    }
    // The `docker` stage leaves a line its newline.
    separator = entry.line.endsWith("\n") ? "" : "\n";
  }
  return joined;
}
