/**
 * A fake Kubernetes API server over HTTPS, with paged pod lists, watches and a bearer token. It
 * ignores selectors.
 */
import type { Pod } from "../../../core/agent/sources/pod-labels.ts";

const PAGE_SIZE = 3;

export class FakeKubernetesApi {
  readonly #server: ReturnType<typeof Bun.serve>;
  #watch: ReadableStreamDefaultController<string> | undefined;
  readonly requests: URL[] = [];
  pods: readonly Pod[] = [];
  token = "first";

  constructor({ cert, key }: { cert: string; key: string }) {
    const fetch = (request: Request) => this.#handle(request);
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      tls: { cert, key },
      fetch,
    });
  }

  get url(): URL {
    return this.#server.url;
  }

  get isWatched(): boolean {
    return this.#watch !== undefined;
  }

  /** Sends a watch event in two chunks, as a network might. */
  sendEvent(type: string, object: unknown): void {
    const text = `${JSON.stringify({ type, object })}\n`;
    for (const chunk of [text.slice(0, 20), text.slice(20)]) this.#watch!.enqueue(chunk);
  }

  endWatch(): void {
    this.#watch!.close();
    this.#watch = undefined;
  }

  stop(): Promise<void> {
    return this.#server.stop(true);
  }

  #handle({ url, headers }: Request): Response {
    if (headers.get("authorization") !== `Bearer ${this.token}`)
      return Response.json({ kind: "Status", message: "Unauthorized" }, { status: 401 });
    this.requests.push(new URL(url));
    const query = new URL(url).searchParams;
    if (query.has("watch"))
      return new Response(
        new ReadableStream<string>({ start: (watch) => void (this.#watch = watch) }),
      );
    const end = Number(query.get("continue")) + PAGE_SIZE;
    const metadata = { resourceVersion: "500", continue: end < this.pods.length ? `${end}` : "" };
    return Response.json({
      kind: "PodList",
      metadata,
      items: this.pods.slice(end - PAGE_SIZE, end),
    });
  }
}
