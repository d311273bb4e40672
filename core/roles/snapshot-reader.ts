/** An ingester that keeps its lines for a metric query, as spans that it reads by itself or sends when they are asked for. */
import { ByteWriter } from "../bytes/writer.ts";
import { trimmed } from "../chunk/copies.ts";
import { decodeProto } from "../distributor/decode-proto.ts";
import type { Block } from "../model/block.ts";
import type { RemoteReader, Span, StreamSpans, StreamWindow } from "../ports/log-source.ts";
import type { MessageOf } from "../rpc/message.ts";
import type { SNAPSHOT_SPAN } from "../rpc/snapshot.ts";
import { decodeDigests } from "../skip/digests.ts";
import { refOf } from "../store/named-chunks.ts";
import { handleOf } from "../store/open-span.ts";
import type { KnownStreams } from "./known-streams.ts";
import type { Question, SnapshotCall } from "./snapshot-call.ts";

/** Windows whose lines are asked for together. */
interface Batch {
  readonly windows: StreamWindow[];
  readonly blocks: Promise<Block[][]>;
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
  ): Promise<StreamSpans[]> {
    const all: StreamSpans[] = [];
    await this.#call.open(opening, signal, ({ streams }) => {
      for (const one of streams) {
        const spans = one!.spans.map((span) => this.#described(all.length, span!));
        all.push({ stream: known.named(one!.labels), spans });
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

  spanOf(window: StreamWindow, bytes: number): Span {
    const { minTime, maxTime } = window;
    const open = async () => (await this.#blocksIn(window)).map(handleOf);
    return { minTime, maxTime, bytes, isFilling: true, open };
  }

  #described(stream: number, span: MessageOf<typeof SNAPSHOT_SPAN>): Span {
    const { minTime, maxTime, lineBytes, storedAs: ref } = span;
    const digests = decodeDigests(span.digests);
    return {
      ...this.spanOf({ stream, minTime, maxTime }, lineBytes),
      storedAs: ref && refOf({ fromMs: ref.from, throughMs: ref.through, checksum: ref.checksum }),
      digests: async () => digests,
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
