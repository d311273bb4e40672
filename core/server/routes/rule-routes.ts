/** Rules and alerts: Loki's API for groups, under its two prefixes, and Prometheus' for their state. */
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RuleApi, RuleFilter } from "../../ports/rules.ts";
import { urlOf } from "../http/address.ts";
import { textResponse } from "../http/errors.ts";
import { readInTime } from "../http/form.ts";
import { JSON_TYPE, jsonResponse, sizedResponse } from "../http/responses.ts";
import { type Call, type Handler, type Route, route } from "../http/route.ts";
import { RULE_DOCS } from "../http/rule-docs.ts";
import type { HttpSettings } from "../http/services.ts";
import { TENANT_HEADER, tenantOf } from "../http/tenant.ts";

const GROUP_BYTES_MAX = 1024 * 1024;

const ACCEPTED = '{"status":"success","data":null,"errorType":"","error":""}';

/** The ruler is asked for with each request, so that it may be loaded with the first. */
export function ruleRoutes(
  ruler: () => Promise<RuleApi>,
  { settings, clock }: { readonly settings: HttpSettings; readonly clock: Clock },
): Route[] {
  type Ask<T> = (api: RuleApi, asked: Asked) => Promise<T>;
  const handler =
    <T>(ask: Ask<T>, answer: (value: T) => Response): Handler =>
    async (call) => {
      const tenant = tenantOf(call.request.headers.get(TENANT_HEADER), settings);
      try {
        const [namespace, group] = [call.params["namespace"], call.params["group"]].map(decoded);
        return answer(await ask(await ruler(), { ...call, tenant, namespace, group }));
      } catch (error) {
        if (error instanceof ServerError) return textResponse(500, error.json);
        throw error;
      }
    };
  const json = (ask: Ask<string>) => handler(ask, (text) => jsonResponse(text, JSON_TYPE.metric));
  const yaml = (ask: Ask<string>) =>
    handler(ask, (text) =>
      sizedResponse(text, { headers: { "Content-Type": "application/yaml" } }),
    );
  const change = (ask: Ask<void>) =>
    handler(ask, () => jsonResponse(ACCEPTED, JSON_TYPE.metric, 202));

  const rules = json((api, { tenant, request, signal }) =>
    api.rules(tenant, filterOf(request), signal),
  );
  const alerts = json((api, { tenant, signal }) => api.alerts(tenant, signal));
  const list = yaml((api, { tenant, namespace }) => api.list(tenant, namespace));
  const get = yaml((api, { tenant, namespace, group }) => api.get(tenant, namespace!, group!));
  const remove = change((api, { tenant, namespace, group }) =>
    api.remove(tenant, namespace!, group),
  );
  const set = change(async (api, { tenant, namespace, request }) => {
    const body = await readInTime(request, GROUP_BYTES_MAX, {
      clock,
      ms: settings.readTimeoutMs,
      refusal: tooLarge,
    });
    await api.set(tenant, namespace!, body);
  });
  return [
    route(["GET"], "/prometheus/api/v1/rules", rules, RULE_DOCS.rules),
    route(["GET"], "/prometheus/api/v1/alerts", alerts, RULE_DOCS.alerts),
    ...["/loki/api/v1/rules", "/api/prom/rules"].flatMap((path): Route[] => [
      route(["GET"], path, list, RULE_DOCS.all),
      {
        ...RULE_DOCS.namespace,
        newline: true,
        path: `${path}/:namespace`,
        methods: { GET: list, POST: set, DELETE: remove },
      },
      {
        ...RULE_DOCS.group,
        newline: true,
        path: `${path}/:namespace/:group`,
        // A group gets its name from a request body, where a slash is valid.
        allowsSlashIn: "group",
        methods: { GET: get, DELETE: remove },
      },
    ]),
  ];
}

function tooLarge(bytes: number): BadRequest {
  return new BadRequest(`rule group too large: ${bytes} bytes, limit ${GROUP_BYTES_MAX}`, {
    status: 413,
  });
}

interface Asked extends Call {
  readonly tenant: Tenant;
  readonly namespace: string | undefined;
  readonly group: string | undefined;
}

/** What Loki's ruler answers with 500 and JSON that calls itself text. */
export class ServerError extends BadRequest {
  readonly json = JSON.stringify({
    status: "error",
    data: null,
    errorType: "server_error",
    error: this.message,
  });
}

/** For the second time, as Loki does it: Grafana sends a slash as `%252F`. */
function decoded(name: string | undefined): string | undefined {
  if (name === undefined) return undefined;
  try {
    return decodeURIComponent(name);
  } catch {
    throw new ServerError(
      `invalid URL escape ${quote(/%(?![\da-f]{2}).{0,2}/i.exec(name)?.[0] ?? name)}`,
    );
  }
}

function filterOf(request: Request): RuleFilter {
  const params = new URLSearchParams(urlOf(request).search);
  const all = (name: string) => [...params.getAll(`${name}[]`), ...params.getAll(name)];
  const type = params.get("type")?.toLowerCase();
  return {
    type: type === "alert" || type === "record" ? type : undefined,
    files: all("file"),
    groups: all("rule_group"),
    names: all("rule_name"),
    withoutAlerts: params.get("exclude_alerts") === "true",
  };
}

const NOT_HERE =
  "this process has no ruler: it takes a place for rules (ruler.storage) and a target with the ruler";

function refusing(status: number, why: string): () => Promise<never> {
  return () => Promise.reject(new BadRequest(why, { status }));
}

/** Where nobody evaluates rules: Grafana lists them for every data source, and takes a missing route for a broken server. */
export const NO_RULER: RuleApi = {
  list: refusing(404, "no rule groups found"),
  get: refusing(404, "group does not exist"),
  set: refusing(405, NOT_HERE),
  remove: refusing(405, NOT_HERE),
  rules: async () => '{"status":"success","data":{"groups":[]},"errorType":"","error":""}',
  alerts: async () => '{"status":"success","data":{"alerts":[]},"errorType":"","error":""}',
};
