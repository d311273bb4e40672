/**
 * The `session` route reports the client's permissions and the server's features, so that a UI
 * offers only what will work. The `tenants` route lists the tenants that `*` stands for.
 */

import { printMatchers } from "../../lib/labels/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import {
  createGrants,
  EVERY_TENANT,
  grantedRuleNamespaces,
  grantedSelectors,
} from "../auth/grants.ts";
import { getCredential } from "../http/auth-middleware.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { jsonResponseDoc, METADATA_GROUP, STATUS_GROUP } from "../http/route-docs.ts";
import type { Feature, HttpSettings, Services } from "../http/services.ts";
import { type ListTenants, resolveTenant, resolveTenants, TENANT_HEADER } from "../http/tenant.ts";
import { resultResponse } from "../http/warnings.ts";

/** Without authentication, every client has all permissions. */
const ALL_GRANTS = createGrants({ read: ["*"], write: ["*"], admin: ["*"] });

/** Creates the `session` route. `registeredPaths` tells it which features this process serves. */
export function sessionRoutes(
  services: Services,
  settings: HttpSettings,
  registeredPaths: ReadonlySet<string>,
): Route[] {
  const { limits, patterns, page: ui, admin } = services;

  function listFeatures(tenants: readonly Tenant[]): readonly Feature[] {
    const tenantLimits = tenants.map((tenant) => limits.forTenant(tenant));
    const hasDeletes = registeredPaths.has("/loki/api/v1/delete");
    return [
      {
        name: "volume",
        on: tenantLimits.every(({ volumeEnabled }) => volumeEnabled),
        setting: "limits_config.volume_enabled",
      },
      {
        name: "deletes",
        on: hasDeletes && tenantLimits.every(({ deletionMode }) => deletionMode !== "disabled"),
        setting: hasDeletes ? "limits_config.deletion_mode" : "compactor.retention_enabled",
      },
      { name: "patterns", on: patterns !== undefined, setting: "pattern_ingester.enabled" },
      { name: "retention", on: registeredPaths.has("/loki/api/v1/retention"), setting: "target" },
      { name: "tail", on: registeredPaths.has("/loki/api/v1/tail"), setting: "target" },
      ...(services.rulerFeatures ?? [{ name: "rule_editing", on: false, setting: "target" }]),
    ];
  }

  /** Tolerates a missing or invalid tenant, which the data routes reject. */
  function tryParseTenants(header: string | null): readonly Tenant[] {
    try {
      return resolveTenants(header, settings);
    } catch {
      return [];
    }
  }

  function session({ request }: RouteCall): Response {
    const credential = getCredential(request);
    const grants = credential?.grants ?? ALL_GRANTS;
    const { defaultTenant, read, write, admin: administered } = grants;
    const tenants = tryParseTenants(request.headers.get(TENANT_HEADER) || defaultTenant || null);
    const selectors = tenants.flatMap((tenant) => grantedSelectors(grants, tenant) ?? []);
    const ruleNamespaces = grantedRuleNamespaces(grants, tenants);
    const body = {
      ...(credential && { name: credential.name, kind: credential.kind }),
      tenants: {
        wanted: settings.authEnabled,
        several: settings.authEnabled && settings.multiTenantQueries,
        ...(defaultTenant !== undefined && { default: defaultTenant }),
        read,
        write,
        admin: administered,
      },
      ...(selectors.length > 0 && { selectors: [...new Set(selectors.map(printMatchers))] }),
      ...(ruleNamespaces.length > 0 && { rule_namespaces: ruleNamespaces }),
      parts: listFeatures(tenants),
      ...(registeredPaths.has("/lokits/api/v1/sources") && { collects: true }),
      queries: ui?.queries ?? [],
      links: ui?.links ?? [],
      ...(ui?.grafanaUrl && { grafana_url: ui.grafanaUrl }),
      ...(ui?.askAboveBytes && { ask_above_bytes: ui.askAboveBytes }),
      flushed_after_ms: services.flushedAfterMs,
      version: admin.build.revision,
    };
    return jsonResponse(`${JSON.stringify(body)}\n`, JSON_TYPE.noCharset);
  }

  return [
    route(["GET"], "/loki/api/v1/session", session, {
      ...STATUS_GROUP,
      group: "Reading",
      isExtension: true,
      summary: "The caller's identity and tenants, and the server's enabled features.",
      responses: {
        200: jsonResponseDoc(
          "`tenants.wanted`: requests must name a tenant. `several`: multi-tenant queries are allowed. `*` means all tenants. `selectors`, if present, limit the readable streams. `parts` lists features and the settings that enable them. A read-only server may lack the lines younger than `flushed_after_ms`.",
          '{"name":"ann","kind":"user","tenants":{"wanted":true,"several":false,"default":"shop","read":["shop"],"write":[],"admin":[]},"parts":[{"name":"volume","on":false,"setting":"limits_config.volume_enabled"}],"queries":[],"links":[],"version":"lokits-0.1.0"}',
        ),
      },
    }),
  ];
}

/** Query frontends call this route, because they have no access to the index or the ingesters. */
export function tenantsRoute(listTenants: ListTenants, settings: HttpSettings): Route {
  async function tenants({ request, signal }: RouteCall): Promise<Response> {
    const tenant = resolveTenant(request.headers.get(TENANT_HEADER), settings);
    const data = tenant === EVERY_TENANT ? await listTenants(signal) : [tenant];
    return resultResponse(JSON.stringify({ status: "success", data }));
  }

  return route(["GET"], "/lokits/api/v1/tenants", tenants, {
    ...METADATA_GROUP,
    tenants: "one",
    isExtension: true,
    summary: "With the tenant `*`, all tenants that have data; otherwise the request's tenant.",
    responses: {
      200: jsonResponseDoc("Sorted IDs.", '{"status":"success","data":["bank","shop"]}'),
    },
  });
}
