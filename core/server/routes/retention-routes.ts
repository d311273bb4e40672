/** `retention`: how long a tenant's lines are kept, what would go, and what they weigh. Loki has no such thing. */

import { parsePromDuration } from "../../lib/go/duration.ts";
import { quote } from "../../lib/go/quote.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { LossReport } from "../../storage/compactor/losses.ts";
import type { Outlook } from "../../storage/compactor/outlook.ts";
import { administersAll } from "../auth/grants.ts";
import { urlOf } from "../http/address.ts";
import { credentialOf } from "../http/gate.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { DELETING, jsonAnswer, parameter, textAnswer } from "../http/route-docs.ts";
import type { HttpSettings } from "../http/services.ts";
import { TENANT_HEADER, tenantOf } from "../http/tenant.ts";

export interface RetentionContext {
  readonly outlook: Outlook;
  /** Room on the disk that has the chunks; undefined when they lie on none. */
  readonly freeBytes: () => Promise<number | undefined>;
  readonly limits: LimitsProvider;
  readonly settings: HttpSettings;
}

export function retentionRoutes({
  outlook,
  freeBytes,
  limits,
  settings,
}: RetentionContext): Route[] {
  async function retention(call: Call): Promise<Response> {
    const tenant = tenantOf(call.request.headers.get(TENANT_HEADER), settings);
    const params = urlOf(call.request).searchParams;
    const ahead = params.get("preview");
    const preview = ahead ? await outlook.preview(tenant, aheadMs(ahead), call.signal) : undefined;
    const { retentionPeriodMs, retentionStream } = limits.of(tenant);
    const answer = {
      enabled: outlook.settings.enabled,
      period_seconds: retentionPeriodMs / 1000,
      streams: retentionStream.map(({ selector, priority, periodMs }) => ({
        selector: printMatchers(selector),
        priority,
        period_seconds: periodMs / 1000,
      })),
      retention_size: outlook.settings.sizeBytes,
      waiting: await outlook.waiting(tenant),
      ...(preview && { would_go: lossOf(preview.losses), if_confirmed: lossOf(preview.withheld) }),
      ...(params.get("sizes") === "true" && { sizes: await sizes(tenant, call) }),
    };
    return jsonResponse(`${JSON.stringify(answer)}\n`, JSON_TYPE.data);
  }

  /** The whole store tells of other tenants. */
  async function sizes(tenant: Tenant, { request, signal }: Call): Promise<object> {
    const { own, all } = await outlook.weigh(tenant, signal);
    const grants = credentialOf(request)?.grants;
    const seesAll = !settings.authEnabled || (grants !== undefined && administersAll(grants));
    return {
      tenant_bytes: own,
      ...(seesAll && { store_bytes: all, free_bytes: await freeBytes() }),
    };
  }

  return [
    route(["GET"], "/loki/api/v1/retention", retention, {
      ...DELETING,
      ours: true,
      summary: "Retention settings, a preview of deletions, and the size of the store. Read-only.",
      parameters: [
        parameter(
          "preview",
          "A duration, `0s` or `24h`: tell what a pass would remove so much later.",
        ),
        parameter("sizes", "`true`: list the store to measure its size.", {
          type: "boolean",
          otherwise: "false",
        }),
      ],
      answers: {
        200: jsonAnswer(
          "A period of 0 is for ever. `waiting` are changes that need `retention_confirm`. `preview` adds `would_go` and `if_confirmed`: chunks, lines and bytes, also by stream and day. Where there are tenants, `store_bytes` and `free_bytes` need admin permission for all tenants.",
          '{"enabled":true,"period_seconds":2592000,"streams":[],"retention_size":0,"waiting":[],"sizes":{"tenant_bytes":5100,"store_bytes":9000,"free_bytes":8000000}}',
        ),
        400: textAnswer("`preview` is no duration."),
      },
    }),
  ];
}

function aheadMs(text: string): number {
  try {
    return nsToMs(parsePromDuration(text));
  } catch (cause) {
    throw new BadRequest(`preview is ${quote(text)}, want a duration such as 0s or 24h`, { cause });
  }
}

function lossOf({ total, streams, days }: LossReport): object {
  return { ...total, streams, days };
}
