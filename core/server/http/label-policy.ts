/**
 * Limits a reader to some of a tenant's streams, such as `{env="dev"}`. The permitted selectors are
 * the request's label policy.
 *
 * Selectors come from the credential and from the `X-Prom-Label-Policy` header. Both apply, so a
 * client that sends the header can only narrow its own view. The result is written back to the
 * header, where routes read it and from where the gateway forwards it.
 */

import { quote } from "../../lib/go/quote.ts";
import { isCoveredBy, printLabelPolicy } from "../../lib/labels/label-policy.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { type LabelPolicy, POLICY_HEADER, type Selector } from "../../model/label-policy.ts";
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import { EVERY_TENANT, grantedSelectors } from "../auth/grants.ts";
import { getCredential } from "./auth-middleware.ts";
import type { RouteAccess } from "./route.ts";
import { ownsRules, type RuleTarget } from "./rule-ownership.ts";
import { resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";

/** Bounds the combinations of a credential's and a header's selectors for one tenant. */
const MAX_COMBINED_SELECTORS = 1000;

const UNSUPPORTED_ROUTE_MESSAGE =
  "this route covers all streams of the tenant, so it needs a credential without selectors and no X-Prom-Label-Policy";

/**
 * Replaces the policy header of an authenticated request with its effective policy, and returns
 * whether there is one. Throws BadRequest if the header is invalid or the route cannot apply it.
 */
export function resolveLabelPolicy(
  request: Request,
  route: {
    readonly access: RouteAccess;
    readonly supportsLabelPolicy: boolean;
    readonly ruleTarget?: RuleTarget | undefined;
  },
  settings: TenantSettings,
): boolean {
  const { headers } = request;
  // Pushes and status pages are not restricted, as in Loki.
  const isRestrictable = route.access === "read" || route.access === "admin";
  const policy = isRestrictable ? combinePolicies(request, settings) : undefined;
  if (policy === undefined) {
    if (headers.has(POLICY_HEADER)) headers.delete(POLICY_HEADER);
    return false;
  }
  const isSupported = route.access === "read" && route.supportsLabelPolicy;
  if (
    !isSupported &&
    !ownsRules(request, getCredential(request)?.grants, route.ruleTarget, settings)
  ) {
    throw new BadRequest(UNSUPPORTED_ROUTE_MESSAGE, { status: 403 });
  }
  headers.set(POLICY_HEADER, printLabelPolicy(policy));
  return true;
}

/** Returns undefined if neither the credential nor the header restricts the request's tenants. */
function combinePolicies(request: Request, settings: TenantSettings): LabelPolicy | undefined {
  const grants = getCredential(request)?.grants;
  const headerPolicy = getLabelPolicy(request);
  if (grants === undefined && headerPolicy === undefined) return undefined;
  const policy = new Map<Tenant, readonly Selector[]>();
  for (const tenant of resolveTenants(request.headers.get(TENANT_HEADER), settings)) {
    const requested = headerPolicy?.get(tenant) ?? headerPolicy?.get(literalTenant(EVERY_TENANT));
    if (headerPolicy !== undefined && requested === undefined && !settings.authEnabled) {
      throw new BadRequest(
        `${POLICY_HEADER} must name the tenant ${quote(tenant)}, because auth_enabled is false`,
      );
    }
    const granted = grants && grantedSelectors(grants, tenant);
    const selectors = granted && requested ? intersect(granted, requested) : (granted ?? requested);
    if (selectors !== undefined) policy.set(tenant, selectors);
  }
  return policy.size > 0 ? policy : undefined;
}

/** Returns selectors for the streams that match both a granted and a requested selector. */
function intersect(granted: readonly Selector[], requested: readonly Selector[]): Selector[] {
  const combined: Selector[] = [];
  for (const selector of requested) {
    // Behind a gateway, the header already contains the credential's selectors.
    if (isCoveredBy(selector, granted)) combined.push(selector);
    else combined.push(...granted.map((matchers) => [...matchers, ...selector]));
    if (combined.length > MAX_COMBINED_SELECTORS) {
      throw new BadRequest(
        `${POLICY_HEADER} and the credential's selectors have more than ${MAX_COMBINED_SELECTORS} combinations`,
      );
    }
  }
  return combined;
}

/** Parses the request's policy header, if it has one. Throws BadRequest if it is invalid. */
export function getLabelPolicy({ headers }: Request): LabelPolicy | undefined {
  const header = headers.get(POLICY_HEADER);
  if (header === null) return undefined;
  const policy = new Map<Tenant, Selector[]>();
  for (const entry of header.split(",")) {
    const { tenant, selector } = decodeEntry(entry.trim());
    policy.getOrInsertComputed(tenant, () => []).push(parsePolicySelector(selector, POLICY_HEADER));
  }
  return policy;
}

/** Decodes one `tenant:selector` entry of the header. Both parts are URL-encoded. */
function decodeEntry(entry: string): { tenant: Tenant; selector: string } {
  const [, tenant = "", selector = ""] = /^([^:\s]+):(.*)$/.exec(entry) ?? [];
  try {
    return {
      tenant: literalTenant(decodeURIComponent(tenant)),
      selector: decodeURIComponent(selector),
    };
  } catch (cause) {
    throw new BadRequest(`${POLICY_HEADER} has ${quote(entry)}, want tenant:URL-encoded selector`, {
      cause,
    });
  }
}

/** Parses a selector and checks its regular expressions. Errors name `origin`, its setting. */
export function parsePolicySelector(text: string, origin: string): Selector {
  try {
    const selector = parseSelector(text);
    // Compiling throws if a regular expression is invalid. The result is not needed.
    for (const matcher of selector) compileMatcher(matcher);
    return selector;
  } catch (cause) {
    if (!(cause instanceof BadRequest)) throw cause;
    throw new BadRequest(`${origin} has the invalid selector ${quote(text)}: ${cause.message}`, {
      cause,
    });
  }
}
