/** The platform's hook for extending a request past its response. */
interface Context {
  waitUntil?(work: Promise<unknown>): void;
}

/** The default export of `lokits/worker`. `bindings` defaults to the environment. */
declare const worker: {
  /** Serves Loki's HTTP API, and the web UI at `/`. */
  fetch(request: Request, bindings?: unknown, context?: Context): Promise<Response>;
  /** Makes chunks of what was pushed. Without `cron`, or with that of `LOKITS_COMPACT_CRON`, it compacts as well. */
  scheduled(
    event: { readonly cron?: string },
    bindings?: unknown,
    context?: Context,
  ): Promise<void>;
};

export default worker;
