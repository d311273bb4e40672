/**
 * The HTTP API for creating, listing and cancelling delete requests. It is available when retention
 * is enabled, to tenants whose deletion_mode is not disabled. A long request is stored as several
 * "parts", which share its ID and each cover a portion of its time range.
 */

import { quoteJson, toGoJson } from "../../lib/go/json-text.ts";
import type { DeleteReceipt, DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import { newRequest } from "../../storage/deletes/request.ts";
import { setAuditDetails } from "../http/audit-log.ts";
import { getCredential, HIDDEN_QUERY, lacksAdmin } from "../http/auth-middleware.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import {
  type ParameterDoc,
  type Route,
  type RouteCall,
  type RouteDoc,
  route,
} from "../http/route.ts";
import { DELETE_GROUP, jsonResponseDoc, parameter, textResponseDoc } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";
import { resultResponse } from "../http/warnings.ts";

const PARAMETERS: readonly ParameterDoc[] = [
  parameter("query", "What is deleted: a selector and line filters. For POST and PUT."),
  parameter("start", "Unix seconds or RFC 3339. For POST and PUT."),
  parameter("end", "End time, in the same formats as `start`.", { defaultValue: "now" }),
  parameter("max_interval", "Longest time range of each part of the request."),
  parameter("request_id", "The request to cancel. For DELETE."),
  parameter("force", "`true`: cancel a partially processed request.", {
    type: "boolean",
    defaultValue: "false",
  }),
];

export interface DeleteRouteDeps {
  readonly requests: DeleteRequests;
  /** Returns the requests that filter the tenant's queries. */
  readonly listActive: (tenant: Tenant) => Promise<readonly DeleteRequest[]>;
  /** Called after every change, so that the next query sees it. */
  readonly onChange: () => void;
  /** `compactor.delete_max_interval`: the longest time range of one part. */
  readonly maxIntervalMs: number;
  /**
   * `compactor.delete_request_cancel_period`: how long a new request waits before any line is
   * removed.
   */
  readonly cancelPeriodMs: number;
  readonly services: Pick<Services, "limits" | "clock" | "logger" | "metrics">;
  readonly settings: HttpSettings;
}

/** Limits the pending parts per tenant, because every query checks each of them. */
const MAX_PENDING_PARTS = 5000;
/**
 * A request ID is a hash that includes the creation time. On a collision, this many slightly later
 * times are tried.
 */
const MAX_ID_RETRIES = 4;

const DELETE_DOC: RouteDoc = {
  ...DELETE_GROUP,
  summary: "Requests to delete lines: add (POST, PUT), list (GET), cancel (DELETE).",
  parameters: PARAMETERS,
  urlOnly: true,
  responses: {
    200: jsonResponseDoc(
      "The delete requests; `query` is hidden without the permission `admin`. Cancellation is guaranteed until `cancel_until`; `receipt` reports what was removed, and `author` who requested it.",
    ),
    204: { text: "The request was accepted or cancelled." },
    403: textResponseDoc("The tenant may not delete."),
    404: textResponseDoc("There is no such request."),
  },
};

export function deleteRoutes(deps: DeleteRouteDeps): Route[] {
  const { requests } = deps;
  const { limits, clock, logger, metrics } = deps.services;

  /** Returns the tenant and parameters, or throws if the tenant may not delete. */
  function authorize({ request }: RouteCall): { tenant: Tenant; params: URLSearchParams } {
    const tenant = resolveTenant(request.headers.get(TENANT_HEADER), deps.settings);
    if (limits.forTenant(tenant).deletionMode === "disabled") {
      throw new BadRequest("deletion is not available for this tenant", { status: 403 });
    }
    return { tenant, params: parseRequestUrl(request).searchParams };
  }

  async function add(call: RouteCall): Promise<Response> {
    const { tenant, params } = authorize(call);
    const input = {
      query: params.get("query") ?? "",
      start: params.get("start") ?? "",
      end: params.get("end") ?? "",
      maxInterval: params.get("max_interval") ?? "",
    };
    const now = clock.now();
    const options = { tenant, maxIntervalMs: deps.maxIntervalMs };
    const author = getCredential(call.request)?.name;
    const buildParts = (offsetNs: bigint) =>
      newRequest(input, { ...options, now: now + offsetNs }).map((part) =>
        author ? { ...part, author } : part,
      );
    const parts = buildParts(0n);
    const existing = await requests.list(tenant);
    const pending = existing.filter(({ status }) => status === "received").length;
    if (pending + parts.length > MAX_PENDING_PARTS) {
      throw new LimitExceeded(
        "delete_requests",
        `${pending} parts of delete requests are pending, ${parts.length} more would pass ${MAX_PENDING_PARTS}`,
        { status: 429 },
      );
    }
    const id = await addWithUniqueId((offsetNs) =>
      offsetNs === 0n ? parts : buildParts(offsetNs),
    );
    setAuditDetails(call.request, { fields: { request_id: id } });
    metrics.count("loki_compactor_delete_requests_received_total", 1, { user: tenant });
    // The query is not logged, since it may contain the data to be deleted.
    logger.log("info", "delete request received", { user: tenant, id, parts: parts.length });
    return new Response(null, { status: 204 });
  }

  /** Stores the request and returns the ID under which it was stored. */
  async function addWithUniqueId(
    buildParts: (offsetNs: bigint) => readonly DeleteRequest[],
  ): Promise<string> {
    try {
      for (let offsetNs = 0n; ; offsetNs++) {
        try {
          const parts = buildParts(offsetNs);
          await requests.add(parts);
          return parts[0]!.id;
        } catch (error) {
          // The store reports an ID that is already taken as a BadRequest.
          if (!(error instanceof BadRequest) || offsetNs === BigInt(MAX_ID_RETRIES)) throw error;
        }
      }
    } finally {
      // A write that failed may still have reached the store.
      deps.onChange();
    }
  }

  async function list(call: RouteCall): Promise<Response> {
    const { tenant, params } = authorize(call);
    const forQueries = params.get("for_querytime_filtering") === "true";
    const hidesQueries = lacksAdmin(call.request, [tenant]);
    // A querier without the filters would return the deleted lines.
    if (forQueries && hidesQueries)
      throw new BadRequest("for_querytime_filtering needs the permission admin", { status: 403 });
    const stored = await (forQueries ? deps.listActive(tenant) : requests.list(tenant));
    const parts = hidesQueries ? stored.map((part) => ({ ...part, query: HIDDEN_QUERY })) : stored;
    const items = groupByRequest(parts).map((group) => describeRequest(group, deps.cancelPeriodMs));
    return resultResponse(toGoJson(items));
  }

  async function cancel(call: RouteCall): Promise<Response> {
    const { tenant, params } = authorize(call);
    const id = params.get("request_id") ?? "";
    if (id === "") throw new BadRequest("request_id not set");
    const parts = (await requests.list(tenant)).filter((part) => part.id === id);
    if (parts.length === 0) {
      throw new BadRequest("could not find delete request with given id", { status: 404 });
    }
    // Once a part's chunks have been rewritten, it cannot be undone, even though its status is
    // still `received`.
    const rewritten = (await requests.rewritten(tenant)).filter((part) => part.id === id);
    const doneCount =
      parts.filter(({ status }) => status === "processed").length + rewritten.length;
    if (doneCount < parts.length && doneCount > 0 && params.get("force") !== "true") {
      throw new BadRequest(
        "Unable to cancel partially completed delete request. To force, use the ?force query parameter",
      );
    }
    try {
      if (doneCount === parts.length || !(await requests.cancel(tenant, id))) {
        throw new BadRequest(
          "deletion of request which is in process or already processed is not allowed",
        );
      }
    } finally {
      deps.onChange();
    }
    logger.log("info", "delete request cancelled", { user: tenant, id });
    return new Response(null, { status: 204 });
  }

  async function handleCacheGeneration(call: RouteCall): Promise<Response> {
    const { tenant } = authorize(call);
    return resultResponse(quoteJson(await requests.generation(tenant)));
  }

  return [
    {
      ...DELETE_DOC,
      path: "/loki/api/v1/delete",
      methods: { POST: add, PUT: add, GET: list, DELETE: cancel },
    },
    route(["GET"], "/loki/api/v1/cache/generation_numbers", handleCacheGeneration, {
      ...DELETE_GROUP,
      summary: "The cache generation number, which changes when deletes affect query results.",
      responses: { 200: jsonResponseDoc("The number as a JSON string.", '"1795415754868622120"') },
    }),
  ];
}

/** Groups parts by request id, oldest request first. */
function groupByRequest(parts: readonly DeleteRequest[]): DeleteRequest[][] {
  const groups = [...Map.groupBy(parts, ({ id }) => id).values()];
  return groups.sort(([a], [b]) => a!.createdMs - b!.createdMs);
}

function describeRequest(parts: readonly DeleteRequest[], cancelPeriodMs: number): object {
  const { id, query, createdMs, author } = parts[0]!;
  const receipts = parts.flatMap(({ receipt }) => receipt ?? []);
  const status = formatStatus(parts);
  return {
    request_id: id,
    start_time: Math.min(...parts.map(({ startMs }) => startMs)) / 1000,
    end_time: Math.max(...parts.map(({ endMs }) => endMs)) / 1000,
    query,
    status,
    created_at: createdMs / 1000,
    // `cancel_until` is a lokits extension: no line is removed before that time.
    cancel_until: status === "received" ? (createdMs + cancelPeriodMs) / 1000 : undefined,
    author,
    receipt: receipts.length === 0 ? undefined : sumReceipts(receipts),
  };
}

function formatStatus(parts: readonly DeleteRequest[]): string {
  const doneCount = parts.filter(({ status }) => status === "processed").length;
  if (doneCount === 0) return "received";
  return doneCount === parts.length
    ? "processed"
    : `${Math.floor((100 * doneCount) / parts.length)}% Complete`;
}

/** Returns the totals of all processed parts. The receipt is a lokits extension. */
function sumReceipts(receipts: readonly DeleteReceipt[]): object {
  const sum = (key: keyof DeleteReceipt) =>
    receipts.reduce((total, receipt) => total + receipt[key], 0);
  return {
    processed_at: Math.max(...receipts.map(({ processedMs }) => processedMs)) / 1000,
    lines_matched: sum("linesMatched"),
    lines_removed: sum("linesRemoved"),
    chunks_removed: sum("chunksRemoved"),
    chunks_rewritten: sum("chunksRewritten"),
  };
}
