/**
 * A label policy limits a request to some of a tenant's streams. This file defines it and the names
 * under which it travels between processes. core/query/engine/restricted-source.ts enforces it.
 */
import type { Matcher } from "./matcher.ts";
import type { Tenant } from "./tenant.ts";

/** A stream selector. A stream matches it if it satisfies all of its matchers. */
export type Selector = readonly Matcher[];

/**
 * The selectors of each restricted tenant. A stream is visible if it matches any of them. A tenant
 * without an entry is not restricted.
 */
export type LabelPolicy = ReadonlyMap<Tenant, readonly Selector[]>;

/** The request header with a policy: a comma-separated list of `tenant:URL-encoded selector`. */
export const POLICY_HEADER = "X-Prom-Label-Policy";

/**
 * The response header with which a server confirms that it applied the policy. Loki
 * ignores the request header, so a proxy must discard a response that lacks the confirmation.
 */
export const POLICY_APPLIED_HEADER = "X-Lokits-Label-Policy-Applied";

/**
 * A WebSocket client cannot read response headers. A proxy therefore sends a restricted tail's
 * query in this parameter instead of `query`, so that a server without label policies rejects it.
 */
export const RESTRICTED_QUERY_PARAMETER = "restricted_query";

/** These statuses come from authentication, queues and transports, which see no log data. */
const STATUSES_WITHOUT_DATA = [401, 403, 413, 429];

/** Whether a response must confirm the policy. Most errors must too, since they can quote labels. */
export function needsPolicyConfirmation(status: number): boolean {
  return !STATUSES_WITHOUT_DATA.includes(status);
}

/** Returns the error message that replaces a response without the confirmation. */
export function describeUnconfirmedPolicy(peer: string, status: number): string {
  return `${peer} responded with status ${status} but did not confirm the label policy; label-based access needs lokits there`;
}
