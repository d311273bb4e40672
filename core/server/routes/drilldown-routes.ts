/**
 * Routes that show a tenant its effective limits: a published subset as JSON for Grafana's Logs
 * Drilldown app, and the full set as YAML.
 */
import { textResponse } from "../http/errors.ts";
import { getLabelPolicy } from "../http/label-policy.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { jsonResponseDoc, METADATA_GROUP, textResponseDoc } from "../http/route-docs.ts";
import type { HttpSettings, LimitsPage, Services } from "../http/services.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";

/** The limits that name streams, queries or receivers, which may be those of another team. */
const REVEALING_KEYS =
  /^(retention_stream|blocked_queries|policy_stream_mapping|ruler_alertmanager_config)$/;

export function drilldownRoutes(
  limits: LimitsPage,
  { admin, patterns }: Services,
  settings: HttpSettings,
): Route[] {
  const getTenant = ({ request }: RouteCall) =>
    resolveTenant(request.headers.get(TENANT_HEADER), settings);

  function drilldown(call: RouteCall): Response {
    const body = {
      limits: restrict(limits.getPublished(getTenant(call)), call),
      pattern_ingester_enabled: patterns !== undefined,
      version: admin.build.version,
    };
    return jsonResponse(`${JSON.stringify(body)}\n`, JSON_TYPE.noCharset);
  }

  return [
    route(["GET"], "/loki/api/v1/drilldown-limits", drilldown, {
      ...METADATA_GROUP,
      tenants: "one",
      summary: "The tenant's limits, for Logs Drilldown.",
      responses: {
        200: jsonResponseDoc(
          "Keys of `limits_config`.",
          '{"limits":{"volume_enabled":true},"pattern_ingester_enabled":false,"version":"2.9.1"}',
        ),
      },
    }),
    route(
      ["GET"],
      "/config/tenant/v1/limits",
      async (call) => {
        const { writeYaml } = await import("../../config/write-yaml.ts");
        return textResponse(200, writeYaml(restrict(limits.getAll(getTenant(call)), call)));
      },
      {
        ...METADATA_GROUP,
        tenants: "one",
        summary: "The tenant's limits.",
        responses: { 200: textResponseDoc("YAML, keys of `limits_config`.") },
      },
    ),
  ];
}

/** Removes what a caller with a label policy may not see. */
function restrict<T>(
  limits: Readonly<Record<string, T>>,
  { request }: RouteCall,
): Readonly<Record<string, T>> {
  if (getLabelPolicy(request) === undefined) return limits;
  return Object.fromEntries(Object.entries(limits).filter(([name]) => !REVEALING_KEYS.test(name)));
}
