/** Tracks running queries, with routes to list and cancel them. */
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import { POLICY_HEADER } from "../../model/label-policy.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { HIDDEN_QUERY, lacksAdmin } from "./auth-middleware.ts";
import type { QueryInfo } from "./query-log.ts";
import { type Route, type RouteCall, route } from "./route.ts";
import { jsonResponseDoc, parameter, READ_GROUP, textResponseDoc } from "./route-docs.ts";
import type { HttpSettings } from "./services.ts";
import { resolveTenants, TENANT_HEADER } from "./tenant.ts";
import { resultResponse } from "./warnings.ts";

interface RunningQuery {
  readonly id: string;
  readonly info: QueryInfo;
  readonly startedMs: number;
  readonly controller: AbortController;
}

interface Caller {
  readonly tenants: readonly Tenant[];
  /** The header value that limits the caller to certain streams, or null if it may read all. */
  readonly policy: string | null;
}

/** A cancelled query gets the same status as one whose client disconnected. */
const CANCELLED_STATUS = 499;

export class RunningQueries {
  readonly #clock: Clock;
  readonly #running = new Map<string, RunningQuery>();
  #nextSequenceNumber = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a query under a signal that `cancel` aborts. */
  async run<T>(info: QueryInfo, work: (cancelled: AbortSignal) => Promise<T>): Promise<T> {
    const startedMs = this.#clock.nowMs();
    const id = `${startedMs.toString(36)}-${(this.#nextSequenceNumber++).toString(36)}`;
    const controller = new AbortController();
    this.#running.set(id, { id, info, startedMs, controller });
    try {
      return await work(controller.signal);
    } finally {
      this.#running.delete(id);
    }
  }

  /**
   * Returns the queries that read only from the caller's tenants, oldest first. A restricted caller
   * sees only those with the same label policy, since other queries can name hidden streams.
   */
  list({ tenants, policy }: Caller): readonly RunningQuery[] {
    return [...this.#running.values()]
      .filter(({ info }) => info.tenants.every((tenant) => tenants.includes(tenant)))
      .filter(({ info }) => policy === null || info.http.headers.get(POLICY_HEADER) === policy);
  }

  /** Cancels a query. Returns false if the caller sees no running query with that ID. */
  cancel(caller: Caller, id: string): boolean {
    const found = this.list(caller).find((running) => running.id === id);
    found?.controller.abort(
      new BadRequest("the query was cancelled", { status: CANCELLED_STATUS }),
    );
    return found !== undefined;
  }
}

const ID_PARAMETER = parameter("id", "The query's ID from the list.", { required: true });

export function runningQueryRoutes(
  queries: RunningQueries,
  { clock, settings }: { readonly clock: Clock; readonly settings: HttpSettings },
): Route[] {
  const getCaller = ({ request }: RouteCall): Caller => ({
    tenants: resolveTenants(request.headers.get(TENANT_HEADER), settings),
    policy: request.headers.get(POLICY_HEADER),
  });

  function list(call: RouteCall): Response {
    const now = clock.nowMs();
    const data = queries.list(getCaller(call)).map(({ id, info, startedMs }) => {
      const { tenants, request, kind, http } = info;
      const isHidden = lacksAdmin(call.request, tenants) && !lacksAdmin(http, tenants);
      return {
        id,
        tenant: tenants.join("|"),
        query: isHidden ? HIDDEN_QUERY : request.query,
        type: kind,
        range: request.kind,
        started: new Date(startedMs).toISOString(),
        running_ms: Math.round(now - startedMs),
        tags: http.headers.get("x-query-tags") ?? "",
      };
    });
    return resultResponse(JSON.stringify({ status: "success", data }));
  }

  function cancel(call: RouteCall): Response {
    const id = call.params["id"]!;
    if (!queries.cancel(getCaller(call), id)) {
      throw new BadRequest(`no query ${quote(id)} is running`, { status: 404 });
    }
    return new Response(null, { status: 204 });
  }

  const sharedDoc = { ...READ_GROUP, isExtension: true } as const;
  return [
    route(["GET"], "/lokits/api/v1/queries", list, {
      ...sharedDoc,
      summary: "Running queries, oldest first.",
      responses: {
        200: jsonResponseDoc(
          "The tenants' running queries.",
          '{"status":"success","data":[{"id":"a-0","tenant":"fake","query":"{app=\\"x\\"}","type":"limited","range":"range","started":"2023-11-01T03:00:00.000Z","running_ms":12,"tags":""}]}',
        ),
      },
    }),
    route(["DELETE"], "/lokits/api/v1/queries/:id", cancel, {
      ...sharedDoc,
      summary: "Cancels a query; its client gets status 499.",
      parameters: [ID_PARAMETER],
      responses: {
        204: { text: "Cancellation was requested." },
        404: textResponseDoc("There is no such query."),
      },
    }),
  ];
}
