/**
 * The `tail` routes, which stream live query results over a WebSocket, with their JSON frame
 * encoding and metrics.
 */

import { utf8Size } from "../../lib/bytes/text.ts";
import { jsonStreamLabels, quoteJson } from "../../lib/go/json-text.ts";
import { quote } from "../../lib/go/quote.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import { POLICY_HEADER, RESTRICTED_QUERY_PARAMETER } from "../../model/label-policy.ts";
import { streamLabels } from "../../model/result.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import type { ServerSocket } from "../../ports/http-server.ts";
import type { Meter } from "../../ports/meter.ts";
import type { QueryService } from "../../ports/query-service.ts";
import type { TailBatch, TailEntry, TailRequest } from "../../ports/tail.ts";
import { getCredential } from "../http/auth-middleware.ts";
import { type EncodeOptions, encodeEntry, encodeLegacyEntry } from "../http/encode-json.ts";
import { type Form, readForm } from "../http/form.ts";
import { parseLimit, parseTailDelay, parseTime } from "../http/params.ts";
import type { ReadRouteDeps } from "../http/read-request.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import {
  LEGACY_GROUP,
  LIMIT,
  parameter,
  QUERY,
  READ_GROUP,
  REGEXP,
  START,
  STRICT,
} from "../http/route-docs.ts";
import type { Upgrade } from "../http/services.ts";
import { runTailSession, type TailFrame } from "../http/tail-session.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";
import { isStrictRequest } from "../http/warnings.ts";
import { wantsCategorizedLabels } from "./query-routes.ts";

const DELAY_FOR = parameter("delay_for", "Seconds that entries are held back, 0 to 5.", {
  type: "integer",
  defaultValue: "0",
});

const DEFAULT_LOOKBACK = 3600n * NS_PER_SECOND;

export function tailRoutes(deps: ReadRouteDeps, upgrade: Upgrade): Route[] {
  const { services, settings } = deps;
  const { clock, limits, metrics } = services;
  const tailCountByTenant = new Map<Tenant, number>();
  const tails = new TailMetrics(metrics);

  function adjustActive(tenant: Tenant, change: number): number {
    const count = (tailCountByTenant.get(tenant) ?? 0) + change;
    if (count === 0) tailCountByTenant.delete(tenant);
    else tailCountByTenant.set(tenant, count);
    return count;
  }

  /**
   * Checks the tenant's concurrent tail limit, then yields the query's batches. The count of active
   * tails already includes this one.
   */
  async function* batches(
    service: QueryService,
    tenant: Tenant,
    request: TailRequest,
    signal: AbortSignal,
  ): AsyncGenerator<TailBatch> {
    const activeCount = tailCountByTenant.get(tenant) ?? 0;
    const maxTails = limits.forTenant(tenant).maxConcurrentTailRequests;
    if (maxTails > 0 && activeCount > maxTails) {
      throw new LimitExceeded(
        "max_concurrent_tail_requests",
        `max concurrent tail requests limit exceeded, count > limit (${activeCount} > ${maxTails})`,
      );
    }
    yield* service.tail(tenant, request, signal);
  }

  async function tail(call: RouteCall, encode: (frame: TailFrame) => string): Promise<Response> {
    const tenant = resolveTenant(call.request.headers.get(TENANT_HEADER), settings);
    const form = await readForm(call.request, { clock, settings });
    const isRestricted = call.request.headers.has(POLICY_HEADER);
    const isStrict = isStrictRequest(call.request.headers, form, settings.strictQueries);
    const request: TailRequest = {
      ...parseTailRequest(form, clock.now(), isRestricted),
      ...(!isStrict && { acceptsIncomplete: true }),
    };
    const service = deps.getQueryService(call.request);
    const run = async (socket: ServerSocket) => {
      adjustActive(tenant, 1);
      const metered = tails.begin();
      try {
        await runTailSession({
          socket,
          memory: services.responseMemory,
          clock,
          encode: (frame) => {
            metered.recordFrame(frame);
            return encode(frame);
          },
          batches: (signal) => batches(service, tenant, request, signal),
          maxDurationMs: settings.maxTailDurationMs,
          hasLostAccess: getCredential(call.request)?.hasEnded,
        });
      } finally {
        adjustActive(tenant, -1);
        metered.end();
      }
    };
    const response = await upgrade(call.request, call.env, run);
    if (response === undefined) throw new BadRequest("Bad Request");
    return response;
  }

  const methods = ["GET", "POST"] as const;
  return [
    route(
      methods,
      "/loki/api/v1/tail",
      (call) => {
        const categorize = wantsCategorizedLabels(call.request);
        return tail(call, (frame) => encodeTailFrame(frame, { categorize }));
      },
      {
        ...READ_GROUP,
        tenants: "one",
        summary:
          "Live tail over a WebSocket. What a slow client misses is in `dropped_entries`; past 50,000 it is counted, in `dropped_more`.",
        parameters: [QUERY, DELAY_FOR, LIMIT, START, STRICT],
        responses: {
          101: {
            text: "The socket is open; errors of the query close it with 1011. A browser gives its headers as subprotocols: `lokits.v1` first, then `lokits.tenant.`, `lokits.authorization.` or `lokits.flags.` (encoding flags), each with the value in base64url.",
          },
        },
      },
    ),
    route(methods, "/api/prom/tail", (call) => tail(call, encodeLegacyTailFrame), {
      ...LEGACY_GROUP,
      tenants: "one",
      summary: "Live tail over a WebSocket.",
      parameters: [QUERY, DELAY_FOR, LIMIT, START, REGEXP, STRICT],
      responses: { 101: { text: "The socket is open." } },
      deprecated: "use /loki/api/v1/tail",
    }),
  ];
}

function parseTailRequest(form: Form, now: bigint, isRestricted: boolean): TailRequest {
  const limit = parseLimit(form.get("limit"));
  const start = parseTime(form.get("start")) ?? now - DEFAULT_LOOKBACK;
  const delayMs = parseTailDelay(form.get("delay_for"));
  const regexp = form.get("regexp");
  // A proxy sends a restricted tail's query in a separate parameter, so that a server without label
  // policies rejects it.
  const query = form.get("query") || (isRestricted ? form.get(RESTRICTED_QUERY_PARAMETER) : "");
  return { query: regexp === "" ? query : `${query} |~ ${quote(regexp)}`, start, limit, delayMs };
}

/**
 * Encodes a frame, omitting empty members. As in Loki, each entry is a separate stream:
 * `{"streams":[{"stream":{…},"values":[["<ns>","line"]]}],"dropped_entries":[…],"dropped_more":7}`
 */
export function encodeTailFrame(
  { entries, dropped, unlistedDropCount = 0 }: TailFrame,
  options: EncodeOptions = {},
): string {
  const members: string[] = [];
  if (entries.length > 0) {
    const streams = entries.map((entry) => encodeTailEntry(entry, options));
    members.push(`"streams":[${streams.join(",")}]`);
  }
  if (options.categorize) members.push('"encodingFlags":["categorize-labels"]');
  if (dropped.length > 0) {
    const drops = dropped.map(
      ({ time, labels }) => `{"timestamp":"${time}","labels":${jsonStreamLabels(labels)}}`,
    );
    members.push(`"dropped_entries":[${drops.join(",")}]`);
  }
  if (unlistedDropCount > 0) members.push(`"dropped_more":${unlistedDropCount}`);
  return `{${members.join(",")}}`;
}

function encodeTailEntry(entry: TailEntry, options: EncodeOptions): string {
  const labels = options.categorize ? streamLabels(entry.labels, entry) : entry.labels;
  return `{"stream":${jsonStreamLabels(labels)},"values":[${encodeEntry(entry, options)}]}`;
}

/** Encodes a frame in the legacy format of `/api/prom/tail`. */
export function encodeLegacyTailFrame({
  entries,
  dropped,
  unlistedDropCount = 0,
}: TailFrame): string {
  const streams = entries.map(
    ({ labels, time, line }) =>
      `{"labels":${quoteJson(printLabels(labels))},"entries":[${encodeLegacyEntry(time, line)}]}`,
  );
  const drops = dropped.map(
    ({ time, labels }) => `{"timestamp":"${time}","labels":${quoteJson(printLabels(labels))}}`,
  );
  const dropList = drops.length === 0 ? "null" : `[${drops.join(",")}]`;
  const droppedMoreJson = unlistedDropCount === 0 ? "" : `,"dropped_more":${unlistedDropCount}`;
  return `{"streams":[${streams.join(",")}],"dropped_entries":${dropList}${droppedMoreJson}}\n`;
}

/** The most distinct streams counted per tail. */
const MAX_COUNTED_STREAMS = 10_000;

/** Reports the number of active tails and the streams and bytes that they send. */
class TailMetrics {
  readonly #meter: Meter;
  readonly #streamsPerTail = new Set<Set<string>>();

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  begin(): { recordFrame(frame: TailFrame): void; end(): void } {
    const streams = new Set<string>();
    this.#streamsPerTail.add(streams);
    this.#updateGauges();
    return {
      recordFrame: ({ entries }) => {
        let bytes = 0;
        for (const { labels, line } of entries) {
          bytes += utf8Size(line);
          if (streams.size < MAX_COUNTED_STREAMS) streams.add(JSON.stringify(labels));
        }
        this.#meter.count("loki_querier_tail_bytes_total", bytes);
        this.#updateGauges();
      },
      end: () => {
        this.#streamsPerTail.delete(streams);
        this.#updateGauges();
      },
    };
  }

  #updateGauges(): void {
    let streams = 0;
    for (const tail of this.#streamsPerTail) streams += tail.size;
    this.#meter.gauge("loki_querier_tail_active", this.#streamsPerTail.size);
    this.#meter.gauge("loki_querier_tail_active_streams", streams);
  }
}
