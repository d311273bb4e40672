/**
 * lokits as a worker of Cloudflare, or of anything that calls `fetch` and `scheduled`: docs/edge.md tells how to
 * deploy it.
 */
import { workerClock } from "../adapters/runtime/web/clock.ts";
import { getTextBinding, resolveBindings } from "./edge/bindings.ts";
import { type Context, InFlight, runInRequest } from "./edge/in-flight.ts";
import { type Edge, openEdge } from "./edge/service.ts";

/** The trigger at which the bucket is compacted; at every other one pushes are stored. */
const COMPACT_CRON = "17 * * * *";

interface Opened {
  readonly edge: Promise<Edge>;
  readonly inFlight: InFlight;
}

/** One for all requests of this isolate. */
let opened: Opened | undefined;

/** One that could not be opened is tried again; one whose work may have been dropped is replaced, with all that it had in memory. */
function open(given: unknown): Opened {
  if (opened === undefined || opened.inFlight.mayBeDropped) {
    const inFlight = new InFlight(workerClock);
    const edge = inFlight.keep(openEdge(resolveBindings(given), inFlight));
    opened = { edge, inFlight };
    edge.catch(() => {
      if (opened?.edge === edge) opened = undefined;
    });
  }
  return opened;
}

/** Does the work of a request, which stays until that is done, also when its client has left. */
function withEdge<T>(
  given: unknown,
  context: Context | undefined,
  use: (edge: Edge) => Promise<T>,
): Promise<T> {
  return runInRequest(context, () => {
    const { edge, inFlight } = open(given);
    const done = edge.then(use);
    const settled = () => inFlight.settled();
    context?.waitUntil?.(done.then(settled, settled));
    return done;
  });
}

/** Cloudflare takes Content-Encoding as a wish, and would pack once more what is packed. */
function asItIs(answer: Response): Response {
  const { body, status, headers } = answer;
  if (!headers.has("content-encoding")) return answer;
  return new Response(body, { status, headers, encodeBody: "manual" } as ResponseInit);
}

export default {
  async fetch(request: Request, given?: unknown, context?: Context): Promise<Response> {
    try {
      return asItIs(await withEdge(given, context, (edge) => edge.fetch(request)));
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      console.error(error);
      return new Response(`${why}\n`, { status: 500 });
    }
  },

  async scheduled(
    event: { readonly cron?: string },
    given?: unknown,
    context?: Context,
  ): Promise<void> {
    const cron = getTextBinding(resolveBindings(given), "LOKITS_COMPACT_CRON") ?? COMPACT_CRON;
    const compacts = event.cron === undefined || event.cron === cron;
    await withEdge(given, context, (edge) => edge.runJobs({ compacts }));
  },
};
