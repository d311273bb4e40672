/** A fake push server that records what it receives and lets a test choose the responses. */

import { decodeProto } from "../../../core/ingest/codec/decode-proto.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { snappyDecodeBlock } from "../../../core/lib/compress/snappy.ts";
import { getRowPairs, pairsToStrings } from "../../../core/storage/chunk/deduplicate.ts";

const MAX_DECODED_BYTES = 1 << 28;

export interface PushedLine {
  readonly labels: string;
  readonly line: string;
  readonly time: bigint;
  readonly tenant: string;
  /** Alternating names and values. */
  readonly metadata: readonly string[];
}

export class FakePushServer {
  readonly #server: ReturnType<typeof Bun.serve>;
  /** The lines of the accepted pushes. */
  readonly lines: PushedLine[] = [];
  /** Every push, whether accepted or not. */
  readonly requests: {
    readonly status: number;
    readonly lines: readonly string[];
    readonly headers: Headers;
  }[] = [];
  /** Produces the response to each push. A test replaces it to simulate failures. */
  respond: (
    earlierPushCount: number,
    lines: readonly PushedLine[],
  ) => Response | Promise<Response> = () => new Response(null, { status: 204 });

  constructor(tls?: Bun.TLSOptions) {
    this.#server = Bun.serve({
      port: 0,
      ...(tls && { tls }),
      hostname: "127.0.0.1",
      fetch: (request) => this.#handle(request),
    });
  }

  get url(): string {
    return `${this.#server.url.href}loki/api/v1/push`;
  }

  /** Returns the lines of streams whose labels contain this text, in arrival order. */
  received(labels = ""): string[] {
    return this.lines.filter((entry) => entry.labels.includes(labels)).map(({ line }) => line);
  }

  async stop(): Promise<void> {
    await this.#server.stop(true);
  }

  async #handle(request: Request): Promise<Response> {
    const body = new Uint8Array(await request.arrayBuffer());
    const headers = new Headers(request.headers);
    const tenant = request.headers.get("x-scope-orgid") ?? "";
    const streams = decodeProto(snappyDecodeBlock(body, MAX_DECODED_BYTES));
    const received = streams.flatMap(({ labelText: labels, rows: block }) =>
      Array.from({ length: block.rows }, (_, row): PushedLine => {
        const line = fromUtf8(block.text.subarray(block.starts[row]!, block.ends[row]!));
        return {
          labels,
          line,
          time: block.times[row]!,
          tenant,
          metadata: pairsToStrings(getRowPairs(block.metadata, row)),
        };
      }),
    );
    const response = await this.respond(this.requests.length, received);
    this.requests.push({
      headers,
      status: response.status,
      lines: received.map(({ line }) => line),
    });
    if (response.ok) for (const line of received) this.lines.push(line);
    return response;
  }
}
