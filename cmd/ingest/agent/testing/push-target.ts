/** A server that takes pushes as a test says, and keeps what came. */
import { fromUtf8 } from "../../../../core/bytes/text.ts";
import { pairsOf, textsOf } from "../../../../core/chunk/same-entry.ts";
import { snappyDecodeBlock } from "../../../../core/compress/snappy.ts";
import { decodeProto } from "../../../../core/distributor/decode-proto.ts";

export interface PushedLine {
  readonly labels: string;
  readonly line: string;
  readonly time: bigint;
  readonly tenant: string;
  /** Names and values in turn. */
  readonly metadata: readonly string[];
}

export class PushTarget {
  readonly #server: ReturnType<typeof Bun.serve>;
  readonly lines: PushedLine[] = [];
  /** Lines of each push, taken or not. */
  readonly tries: {
    readonly status: number;
    readonly lines: readonly string[];
    readonly headers: Headers;
  }[] = [];
  /** What it says to the next pushes. */
  answer: (tries: number, lines: readonly PushedLine[]) => Response | Promise<Response> = () =>
    new Response(null, { status: 204 });

  constructor(tls?: Bun.TLSOptions) {
    this.#server = Bun.serve({
      port: 0,
      ...(tls && { tls }),
      hostname: "127.0.0.1",
      fetch: (request) => this.#take(request),
    });
  }

  get url(): string {
    return `${this.#server.url.href}loki/api/v1/push`;
  }

  /** The lines of streams with this text in their labels, in the order in which they came. */
  of(labels = ""): string[] {
    return this.lines.filter((each) => each.labels.includes(labels)).map(({ line }) => line);
  }

  async stop(): Promise<void> {
    await this.#server.stop(true);
  }

  async #take(request: Request): Promise<Response> {
    const body = new Uint8Array(await request.arrayBuffer());
    const headers = new Headers(request.headers);
    const tenant = request.headers.get("x-scope-orgid") ?? "";
    const streams = decodeProto(snappyDecodeBlock(body, 1 << 28));
    const came = streams.flatMap(({ labelText: labels, rows: block }) =>
      Array.from({ length: block.rows }, (_, row): PushedLine => {
        const line = fromUtf8(block.text.subarray(block.starts[row]!, block.ends[row]!));
        return {
          labels,
          line,
          time: block.times[row]!,
          tenant,
          metadata: textsOf(pairsOf(block.metadata, row)),
        };
      }),
    );
    const answer = await this.answer(this.tries.length, came);
    this.tries.push({ headers, status: answer.status, lines: came.map(({ line }) => line) });
    if (answer.ok) for (const line of came) this.lines.push(line);
    return answer;
  }
}
