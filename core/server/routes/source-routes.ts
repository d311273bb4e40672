/** The `sources` route, a lokits extension, reports what `serve --collect` reads. */
import type { CollectorStatus } from "../../model/collector-status.ts";
import type { Tenant } from "../../model/tenant.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { jsonResponseDoc, WRITE_GROUP } from "../http/route-docs.ts";
import { resolveTenant, TENANT_HEADER, type TenantSettings } from "../http/tenant.ts";

export function sourcesRoute(
  getStatus: (tenant: Tenant) => CollectorStatus | undefined,
  settings: TenantSettings,
): Route {
  function sources({ request }: RouteCall): Response {
    const status = getStatus(resolveTenant(request.headers.get(TENANT_HEADER), settings));
    return jsonResponse(`${JSON.stringify(status ?? { sources: [] })}\n`, JSON_TYPE.noCharset);
  }

  return route(["GET"], "/lokits/api/v1/sources", sources, {
    ...WRITE_GROUP,
    access: "read",
    isExtension: true,
    summary: "With `--collect`, the sources that this process reads for the tenant.",
    responses: {
      200: jsonResponseDoc(
        "`state` is `collecting`, `importing` or `failing`. A source may have a `last_error`; one at the top concerns storing the lines.",
        '{"sources":[{"name":"docker","state":"collecting","lines":12,"targets":[{"name":"web","detail":"running","failing":false}],"target_count":1}]}',
      ),
    },
  });
}
