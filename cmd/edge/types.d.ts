/**
 * Public type declarations of `lokits/worker`, the entry point for serverless platforms such as
 * Cloudflare Workers.
 */
/** The platform's hook for extending a request past its response. */
interface Context {
  waitUntil?(work: Promise<unknown>): void;
}

/** The default export of `lokits/worker`. `bindings` defaults to the environment. */
declare const worker: {
  /** Serves Loki's HTTP API, and the web UI at `/`. */
  fetch(request: Request, bindings?: unknown, context?: Context): Promise<Response>;
  /**
   * Converts staged pushes into chunks. It also runs compaction if `event.cron` is absent or equals
   * `LOKITS_COMPACT_CRON`.
   */
  scheduled(
    event: { readonly cron?: string },
    bindings?: unknown,
    context?: Context,
  ): Promise<void>;
};

export default worker;
