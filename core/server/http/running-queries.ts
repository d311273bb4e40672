/** Queries that are being answered: who asked what and when, and a way to end them. */
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { QueryOutput } from "../../ports/query-service.ts";
import type { AboutQuery } from "./query-log.ts";
import { JSON_TYPE, jsonResponse } from "./responses.ts";
import { type Call, type Route, route } from "./route.ts";
import { jsonAnswer, parameter, textAnswer } from "./route-docs.ts";
import type { HttpSettings } from "./services.ts";
import { TENANT_HEADER, tenantsOf } from "./tenant.ts";

interface Running {
  readonly id: string;
  readonly about: AboutQuery;
  readonly startedMs: number;
  readonly ending: AbortController;
}

/** A client that went away has this status, too. */
const CANCELLED = 499;

export class RunningQueries {
  readonly #clock: Clock;
  readonly #running = new Map<string, Running>();
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a query under a signal that `cancel` aborts. */
  async run(
    about: AboutQuery,
    work: (cancelled: AbortSignal) => Promise<QueryOutput>,
  ): Promise<QueryOutput> {
    const startedMs = this.#clock.nowMs();
    const id = `${startedMs.toString(36)}-${(this.#count++).toString(36)}`;
    const ending = new AbortController();
    this.#running.set(id, { id, about, startedMs, ending });
    try {
      return await work(ending.signal);
    } finally {
      this.#running.delete(id);
    }
  }

  /** Those of the tenants, oldest first. */
  list(tenants: readonly Tenant[]): readonly Running[] {
    return [...this.#running.values()].filter(({ about }) =>
      about.tenants.every((tenant) => tenants.includes(tenant)),
    );
  }

  /** False when none of these tenants has such a query. */
  cancel(tenants: readonly Tenant[], id: string): boolean {
    const found = this.list(tenants).find((running) => running.id === id);
    found?.ending.abort(new BadRequest("the query was cancelled", { status: CANCELLED }));
    return found !== undefined;
  }
}

const ID = parameter("id", "The query's ID from the list.", { required: true });

export function runningRoutes(
  queries: RunningQueries,
  { clock, settings }: { readonly clock: Clock; readonly settings: HttpSettings },
): Route[] {
  const tenantsOfCall = ({ request }: Call) =>
    tenantsOf(request.headers.get(TENANT_HEADER), settings);

  function list(call: Call): Response {
    const now = clock.nowMs();
    const data = queries.list(tenantsOfCall(call)).map(({ id, about, startedMs }) => {
      const { tenants, request, kind, http } = about;
      return {
        id,
        tenant: tenants.join("|"),
        query: request.query,
        type: kind,
        range: request.kind,
        started: new Date(startedMs).toISOString(),
        running_ms: Math.round(now - startedMs),
        tags: http.headers.get("x-query-tags") ?? "",
      };
    });
    return jsonResponse(`${JSON.stringify({ status: "success", data })}\n`, JSON_TYPE.data);
  }

  function cancel(call: Call): Response {
    const id = call.params["id"]!;
    if (!queries.cancel(tenantsOfCall(call), id)) {
      throw new BadRequest(`no query ${quote(id)} is running`, { status: 404 });
    }
    return new Response(null, { status: 204 });
  }

  const about = { group: "Reading", tenants: "many", access: "read", ours: true } as const;
  return [
    route(["GET"], "/lokits/api/v1/queries", list, {
      ...about,
      summary: "Running queries, oldest first.",
      answers: {
        200: jsonAnswer(
          "Those of the tenants.",
          '{"status":"success","data":[{"id":"a-0","tenant":"fake","query":"{app=\\"x\\"}","type":"limited","range":"range","started":"2023-11-01T03:00:00.000Z","running_ms":12,"tags":""}]}',
        ),
      },
    }),
    route(["DELETE"], "/lokits/api/v1/queries/:id", cancel, {
      ...about,
      summary: "Cancels a query; its client gets status 499.",
      parameters: [ID],
      answers: {
        204: { text: "Cancellation was requested." },
        404: textAnswer("There is no such query."),
      },
    }),
  ];
}
