/** `session`: what a client may do here and what this server has, so that it offers nothing that would be refused. */

import type { Tenant } from "../../model/tenant.ts";
import type { Grants } from "../auth/grants.ts";
import { credentialOf } from "../http/gate.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { jsonAnswer, PAGE } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";
import { TENANT_HEADER, tenantsOf } from "../http/tenant.ts";

/** Something that a server may be without, and the setting that switches it on. */
interface Part {
  readonly name: string;
  readonly on: boolean;
  readonly setting: string;
}

/** Without sign-in everybody may do everything. */
const ALL: Grants = { read: ["*"], write: ["*"], admin: ["*"], defaultTenant: undefined };

export function sessionRoutes(
  services: Services,
  settings: HttpSettings,
  paths: ReadonlySet<string>,
): Route[] {
  const { limits, patterns, page, admin } = services;

  function partsOf(tenants: readonly Tenant[]): readonly Part[] {
    const all = tenants.map((tenant) => limits.of(tenant));
    const hasDeletes = paths.has("/loki/api/v1/delete");
    return [
      {
        name: "volume",
        on: all.every(({ volumeEnabled }) => volumeEnabled),
        setting: "limits_config.volume_enabled",
      },
      {
        name: "deletes",
        on: hasDeletes && all.every(({ deletionMode }) => deletionMode !== "disabled"),
        setting: hasDeletes ? "limits_config.deletion_mode" : "compactor.retention_enabled",
      },
      { name: "patterns", on: patterns !== undefined, setting: "pattern_ingester.enabled" },
      { name: "retention", on: paths.has("/loki/api/v1/retention"), setting: "target" },
      { name: "tail", on: paths.has("/loki/api/v1/tail"), setting: "target" },
    ];
  }

  /** Whoever has not chosen yet is told what holds for all; a name that is none is refused where it matters. */
  function namedIn(header: string | null): readonly Tenant[] {
    try {
      return tenantsOf(header, settings);
    } catch {
      return [];
    }
  }

  function session({ request }: Call): Response {
    const credential = credentialOf(request);
    const { defaultTenant, ...grants } = credential?.grants ?? ALL;
    const tenants = namedIn(request.headers.get(TENANT_HEADER) || defaultTenant || null);
    const answer = {
      ...(credential && { name: credential.name, kind: credential.kind }),
      tenants: {
        wanted: settings.authEnabled,
        several: settings.authEnabled && settings.multiTenantQueries,
        ...(defaultTenant !== undefined && { default: defaultTenant }),
        ...grants,
      },
      parts: partsOf(tenants),
      queries: page?.queries ?? [],
      ...(page?.grafanaUrl && { grafana_url: page.grafanaUrl }),
      ...(page?.askAboveBytes && { ask_above_bytes: page.askAboveBytes }),
      version: admin.build.revision,
    };
    return jsonResponse(`${JSON.stringify(answer)}\n`, JSON_TYPE.metric);
  }

  return [
    route(["GET"], "/loki/api/v1/session", session, {
      ...PAGE,
      group: "Reading",
      ours: true,
      summary: "The caller's identity and tenants, and the server's enabled features.",
      answers: {
        200: jsonAnswer(
          "`tenants.wanted` is whether requests must name one, `several` whether a query may name more, `*` stands for all of them; `parts` have the setting that switches each on.",
          '{"name":"ann","kind":"user","tenants":{"wanted":true,"several":false,"default":"shop","read":["shop"],"write":[],"admin":[]},"parts":[{"name":"volume","on":false,"setting":"limits_config.volume_enabled"}],"queries":[],"version":"lokits-0.1.0"}',
        ),
      },
    }),
  ];
}
