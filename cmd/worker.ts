/**
 * The entry point of lokits as a serverless worker, on Cloudflare Workers or any platform that
 * calls `fetch` and `scheduled`. `fetch` serves Loki's HTTP API from a bucket, and `scheduled` is
 * the cron job that turns received pushes into chunks. The service itself is in cmd/edge.
 */
import { workerClock } from "../adapters/runtime/web/clock.ts";
import { getTextBinding, resolveBindings } from "./edge/bindings.ts";
import { type Context, InFlightOperations, runInRequest } from "./edge/in-flight.ts";
import { type EdgeService, openEdgeService } from "./edge/service.ts";

/**
 * The default schedule of the cron trigger that also runs compaction. Other triggers only convert
 * staged pushes into chunks.
 */
const COMPACT_CRON = "17 * * * *";

interface Instance {
  readonly service: Promise<EdgeService>;
  readonly inFlight: InFlightOperations;
}

/** Shared by all requests of this isolate. */
let instance: Instance | undefined;

/**
 * Returns the shared service, creating it on first use or after a failed start. It is also
 * recreated if the platform may have cancelled one of its operations, because its caches could then
 * hold promises that never settle.
 */
function getInstance(env: unknown): Instance {
  if (instance === undefined || instance.inFlight.mayHaveCancelledWork) {
    const inFlight = new InFlightOperations(workerClock);
    const service = inFlight.keepAlive(openEdgeService(resolveBindings(env), inFlight));
    instance = { service, inFlight };
    service.catch(() => {
      if (instance?.service === service) instance = undefined;
    });
  }
  return instance;
}

/** Runs a request and keeps it alive until its work is done, even if the client disconnects. */
function withService<T>(
  env: unknown,
  context: Context | undefined,
  use: (service: EdgeService) => Promise<T>,
): Promise<T> {
  return runInRequest(context, () => {
    const { service, inFlight } = getInstance(env);
    const done = service.then(use);
    const settled = () => inFlight.settled();
    context?.waitUntil?.(done.then(settled, settled));
    return done;
  });
}

/**
 * Marks an already compressed response as such. Cloudflare would otherwise see Content-Encoding and
 * compress the body a second time.
 */
function preserveEncoding(response: Response): Response {
  const { body, status, headers } = response;
  if (!headers.has("content-encoding")) return response;
  return new Response(body, { status, headers, encodeBody: "manual" } as ResponseInit);
}

export default {
  async fetch(request: Request, env?: unknown, context?: Context): Promise<Response> {
    try {
      return preserveEncoding(await withService(env, context, (service) => service.fetch(request)));
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      console.error(error);
      return new Response(`${message}\n`, { status: 500 });
    }
  },

  async scheduled(
    event: { readonly cron?: string },
    env?: unknown,
    context?: Context,
  ): Promise<void> {
    const cron = getTextBinding(resolveBindings(env), "LOKITS_COMPACT_CRON") ?? COMPACT_CRON;
    const compacts = event.cron === undefined || event.cron === cron;
    await withService(env, context, (service) => service.runJobs({ compacts }));
  },
};
