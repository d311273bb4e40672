/** An ingester that keeps its lines for a metric query, as spans that it reads by itself or sends when they are asked for. */

import { sameBytes } from "../../bytes/same.ts";
import { ByteWriter } from "../../bytes/writer.ts";
import { trimmed } from "../../chunk/copies.ts";
import { decodeProto } from "../../distributor/decode-proto.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { RemoteReader, Span, StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import type { MessageOf } from "../../rpc/message.ts";
import type { SNAPSHOT_SPAN } from "../../rpc/snapshot.ts";
import { decodeDigests } from "../../segment/digests.ts";
import { refOf } from "../../store/chunks/named-chunks.ts";
import { handleOf } from "../../store/open-span.ts";
import type { KnownStreams } from "./known-streams.ts";
import type { Question, SnapshotCall } from "./snapshot-call.ts";

/** Windows whose lines are asked for together. */
interface Batch {
  readonly windows: StreamWindow[];
  readonly blocks: Promise<Block[][]>;
}

export interface Described extends StreamSpans {
  readonly said: readonly SpanMessage[];
}

type SpanMessage = MessageOf<typeof SNAPSHOT_SPAN>;

/** Fast path of leaving out copies: of very many streams most have a few lines, the same on each replica. */
export function withoutSame(answers: readonly (readonly Described[])[]): StreamSpans[] {
  const first = new Map<StreamId, Described>();
  return answers.flat().filter((one) => {
    const known = first.get(one.stream)?.said;
    if (known === undefined) first.set(one.stream, one);
    return known?.length !== one.said.length || !known.every((it, at) => isSame(it, one.said[at]!));
  });
}

function isSame(a: SpanMessage, b: SpanMessage): boolean {
  return a.minTime === b.minTime && a.maxTime === b.maxTime && sameBytes(a.digests, b.digests);
}

export class SnapshotReader implements RemoteReader {
  readonly #call: SnapshotCall;
  /** That waits for its turn, and takes more. */
  #batch: Batch | undefined;

  constructor(call: SnapshotCall) {
    this.#call = call;
  }

  async streams(
    opening: Question["opening"],
    { known, signal }: { known: KnownStreams; signal: AbortSignal },
  ): Promise<Described[]> {
    const all: Described[] = [];
    await this.#call.open(opening, signal, ({ streams }) => {
      for (const one of streams) {
        const { labels, spans: said } = one!;
        const spans = said.map((span) => this.#described(all.length, span));
        all.push({ stream: known.named(labels), spans, said });
      }
    });
    return all;
  }

  async collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array> {
    const out = new ByteWriter();
    await this.#call.ask(
      () => ({ work, windows }),
      ({ result }) => out.raw(result),
    );
    return out.view();
  }

  windowSpan(window: StreamWindow, bytes: number): Span {
    const { minTime, maxTime } = window;
    const open = async () => (await this.#blocksIn(window)).map(handleOf);
    return { minTime, maxTime, bytes, isFilling: true, open };
  }

  #described(stream: number, span: SpanMessage): Span {
    const { minTime, maxTime, lineBytes, storedAs: ref } = span;
    return {
      ...this.windowSpan({ stream, minTime, maxTime }, lineBytes),
      storedAs: ref && refOf({ fromMs: ref.from, throughMs: ref.through, checksum: ref.checksum }),
      digests: async () => decodeDigests(span.digests),
      remote: { reader: this, stream },
    };
  }

  async #blocksIn(window: StreamWindow): Promise<Block[]> {
    if (this.#batch === undefined) {
      const windows: StreamWindow[] = [];
      this.#batch = { windows, blocks: this.#fetch(windows) };
    }
    const { windows, blocks } = this.#batch;
    const place = windows.push(window) - 1;
    return (await blocks)[place] ?? [];
  }

  async #fetch(windows: readonly StreamWindow[]): Promise<Block[][]> {
    // The spans of a part are opened at one moment.
    await Promise.resolve();
    const blocks: Block[][] = [];
    const questionOf = () => {
      this.#batch = undefined;
      return { windows };
    };
    await this.#call.ask(questionOf, ({ window, rows }) => {
      for (const stream of decodeProto(rows)) (blocks[window] ??= []).push(trimmed(stream.rows));
    });
    return blocks;
  }
}
