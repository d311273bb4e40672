/** The limits that a tenant may see: for Logs Drilldown as JSON, for people as YAML. */
import { writeYaml } from "../../config/write-yaml.ts";
import { textResponse } from "../http/errors.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { CONTENTS, jsonAnswer, textAnswer } from "../http/route-docs.ts";
import type { HttpSettings, LimitsPage, Services } from "../http/services.ts";
import { TENANT_HEADER, tenantOf } from "../http/tenant.ts";

export function drilldownRoutes(
  limits: LimitsPage,
  { admin, patterns }: Services,
  settings: HttpSettings,
): Route[] {
  const asking = ({ request }: Call) => tenantOf(request.headers.get(TENANT_HEADER), settings);

  function drilldown(call: Call): Response {
    const answer = {
      limits: limits.published(asking(call)),
      pattern_ingester_enabled: patterns !== undefined,
      version: admin.build.version,
    };
    return jsonResponse(`${JSON.stringify(answer)}\n`, JSON_TYPE.metric);
  }

  return [
    route(["GET"], "/loki/api/v1/drilldown-limits", drilldown, {
      ...CONTENTS,
      tenants: "one",
      summary: "The tenant's limits, for Logs Drilldown.",
      answers: {
        200: jsonAnswer(
          "Keys of `limits_config`.",
          '{"limits":{"volume_enabled":true},"pattern_ingester_enabled":false,"version":"2.9.1"}',
        ),
      },
    }),
    route(
      ["GET"],
      "/config/tenant/v1/limits",
      (call) => textResponse(200, writeYaml(limits.of(asking(call)))),
      {
        ...CONTENTS,
        tenants: "one",
        summary: "The tenant's limits.",
        answers: { 200: textAnswer("YAML, keys of `limits_config`.") },
      },
    ),
  ];
}
