/**
 * The `retention` route, a lokits extension, returns a tenant's retention settings, a preview of
 * deletions and storage sizes.
 */

import { parsePromDuration } from "../../lib/go/duration.ts";
import { quote } from "../../lib/go/quote.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { RemovalReport } from "../../storage/compactor/removal-stats.ts";
import type { RetentionForecast } from "../../storage/compactor/retention-forecast.ts";
import { administersAll } from "../auth/grants.ts";
import { getCredential } from "../http/auth-middleware.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { DELETE_GROUP, jsonResponseDoc, parameter, textResponseDoc } from "../http/route-docs.ts";
import type { HttpSettings } from "../http/services.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";
import { resultResponse } from "../http/warnings.ts";

export interface RetentionRouteDeps {
  readonly forecast: RetentionForecast;
  /** Returns the free space of the chunk disk, or undefined if chunks are not on a disk. */
  readonly freeBytes: () => Promise<number | undefined>;
  readonly limits: LimitsProvider;
  readonly settings: HttpSettings;
}

/**
 * Creates the route. In its response, `would_go` is what retention would delete, `waiting` lists
 * shortened periods that need confirmation, and `if_confirmed` is what those would delete.
 */
export function retentionRoutes({
  forecast,
  freeBytes,
  limits,
  settings,
}: RetentionRouteDeps): Route[] {
  async function retention(call: RouteCall): Promise<Response> {
    const tenant = resolveTenant(call.request.headers.get(TENANT_HEADER), settings);
    const params = parseRequestUrl(call.request).searchParams;
    const previewDuration = params.get("preview");
    const preview = previewDuration
      ? await forecast.preview(tenant, parsePreviewMs(previewDuration), call.signal)
      : undefined;
    const { retentionPeriodMs, retentionStream } = limits.forTenant(tenant);
    const body = {
      enabled: forecast.settings.enabled,
      period_seconds: retentionPeriodMs / 1000,
      streams: retentionStream.map(({ selector, priority, periodMs }) => ({
        selector: printMatchers(selector),
        priority,
        period_seconds: periodMs / 1000,
      })),
      retention_size: forecast.settings.sizeBytes,
      waiting: await forecast.listUnconfirmedReductions(tenant),
      ...(preview && {
        would_go: formatRemovalReport(preview.removals),
        if_confirmed: formatRemovalReport(preview.unconfirmed),
        unflushed_lines: preview.unflushedLines,
      }),
      ...(params.get("sizes") === "true" && { sizes: await sizes(tenant, call) }),
    };
    return resultResponse(JSON.stringify(body));
  }

  /** The total size reveals other tenants' usage, so it needs admin rights on all tenants. */
  async function sizes(tenant: Tenant, { request, signal }: RouteCall): Promise<object> {
    const { tenantBytes, totalBytes } = await forecast.measureUsage(tenant, signal);
    const grants = getCredential(request)?.grants;
    const maySeeTotal = !settings.authEnabled || (grants !== undefined && administersAll(grants));
    return {
      tenant_bytes: tenantBytes,
      ...(maySeeTotal && { store_bytes: totalBytes, free_bytes: await freeBytes() }),
    };
  }

  return [
    route(["GET"], "/loki/api/v1/retention", retention, {
      ...DELETE_GROUP,
      isExtension: true,
      summary: "Retention settings, a preview of deletions, and the size of the store. Read-only.",
      parameters: [
        parameter(
          "preview",
          "Previews what retention would delete after this duration, such as `0s` or `24h`.",
        ),
        parameter("sizes", "`true`: list the store to measure its size.", {
          type: "boolean",
          defaultValue: "false",
        }),
      ],
      responses: {
        200: jsonResponseDoc(
          "A period of 0 is for ever. `waiting` are changes that need `retention_confirm`. `preview` adds `would_go` and `if_confirmed`: chunks, lines and bytes, also by stream and day. A process with an ingester adds `unflushed_lines`, an estimate of the expiring lines that it has not stored yet. Where there are tenants, `store_bytes` and `free_bytes` need admin permission for all tenants.",
          '{"enabled":true,"period_seconds":2592000,"streams":[],"retention_size":0,"waiting":[],"sizes":{"tenant_bytes":5100,"store_bytes":9000,"free_bytes":8000000}}',
        ),
        400: textResponseDoc("`preview` is not a duration."),
      },
    }),
  ];
}

function parsePreviewMs(text: string): number {
  try {
    return nsToMs(parsePromDuration(text));
  } catch (cause) {
    throw new BadRequest(`preview is ${quote(text)}, want a duration such as 0s or 24h`, { cause });
  }
}

function formatRemovalReport({ total, streams, days }: RemovalReport): object {
  return { ...total, streams, days };
}
