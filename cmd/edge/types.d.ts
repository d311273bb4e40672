/** What keeps work alive after its answer, on a platform that would drop it. */
interface Context {
  waitUntil?(work: Promise<unknown>): void;
}

/** What `import worker from "lokits/worker"` offers. Without `bindings` the environment's variables are taken. */
declare const worker: {
  /** Loki's HTTP API, and the page at `/`. */
  fetch(request: Request, bindings?: unknown, context?: Context): Promise<Response>;
  /** Makes chunks of what was pushed. Without `cron`, or with that of `LOKITS_COMPACT_CRON`, it compacts as well. */
  scheduled(
    event: { readonly cron?: string },
    bindings?: unknown,
    context?: Context,
  ): Promise<void>;
};

export default worker;
