/** Recognizes the requests with which a team manages its own rules, which need no `admin`. */
import { type Grants, grantedRuleNamespaces } from "../auth/grants.ts";
import { resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";

/** The stored rules that a request addresses. Without a namespace, it lists them. */
export interface RuleTarget {
  readonly namespace: string | undefined;
}

const RULE_PATH = /^\/(?:loki\/api\/v1|api\/prom)\/rules(?:\/([^/]+)(?:\/[^/]+)?)?$/;

/** `path` is normalized, and has no prefix. */
export function parseRuleTarget(method: string, path: string): RuleTarget | undefined {
  const match = RULE_PATH.exec(path);
  return match !== null && (match[1] !== undefined || method === "GET")
    ? { namespace: match[1] }
    : undefined;
}

export function ownsRules(
  request: Request,
  grants: Grants | undefined,
  target: RuleTarget | undefined,
  settings: TenantSettings,
): boolean {
  if (grants === undefined || target === undefined) return false;
  const owned = grantedRuleNamespaces(
    grants,
    resolveTenants(request.headers.get(TENANT_HEADER), settings),
  );
  return target.namespace === undefined ? owned.length > 0 : owned.includes(target.namespace);
}
