/**
 * Loads what the server reports about the current user and about itself: permissions, tenants and
 * enabled features. The web UI uses this to offer only the actions that would succeed.
 */

import { signal } from "@preact/signals";
import { getJson } from "./api.ts";
import { LAST_HOUR, secondsToNs, type TimeBounds, toTimeRange } from "./time-range.ts";
import { updateView, view } from "./view.ts";

type Access = "read" | "write" | "admin";

/** The response of the `session` route. */
export interface Session {
  readonly name?: string;
  /** The kind of credential, which is "session" after single sign-on. */
  readonly kind?: string;
  /** If present, the user can read only the streams that match one of these. */
  readonly selectors?: readonly string[];
  /** The namespaces whose rules the user may change without `admin`. */
  readonly rule_namespaces?: readonly string[];
  /**
   * The tenants for each permission. `wanted` means that requests must name a tenant, and `several`
   * that multi-tenant queries are allowed.
   */
  readonly tenants: Readonly<Record<Access, readonly string[]>> & {
    readonly wanted: boolean;
    readonly several: boolean;
    readonly default?: string;
  };
  /** The optional features, each with the setting that enables it. */
  readonly parts: readonly { name: string; on: boolean; setting: string }[];
  /** Whether the server was started with `--collect`. */
  readonly collects?: boolean;
  readonly queries: readonly { name: string; query: string }[];
  /** URL templates for the values of fields. */
  readonly links?: readonly { name: string; field: string; url: string }[];
  readonly grafana_url?: string;
  /** Queries estimated to read more than this need the user's confirmation. */
  readonly ask_above_bytes?: number;
  /** Set by a read-only server, which may lack the lines that are younger than this. */
  readonly flushed_after_ms?: number;
  readonly version: string;
}

export const session = signal<Session | undefined>(undefined);

/**
 * Fetches the session. If the server requires a tenant and the URL has none, this also selects a
 * default tenant.
 */
export async function loadSession(): Promise<void> {
  const response = await getJson<Session>("loki/api/v1/session");
  const { wanted, default: defaultTenant, read } = response.tenants;
  const tenant = wanted
    ? view.value.tenant || defaultTenant || read.find((name) => name !== "*") || ""
    : "";
  if (tenant === view.value.tenant) {
    const flushed = getFlushedHour(response);
    // The range is this very object only if the URL had none.
    if (flushed && view.value.range === LAST_HOUR)
      updateView({ range: toTimeRange(flushed) }, { replace: true });
    session.value = response;
    return;
  }
  updateView({ tenant }, { replace: true });
  // The enabled features differ by tenant.
  await loadSession();
}

/** On a read-only server, returns the last hour that Loki has flushed. It ends on a full five minutes. */
export function getFlushedHour(current = session.value): TimeBounds | undefined {
  if (current?.flushed_after_ms === undefined) return undefined;
  const endSeconds = 300 * Math.floor((Date.now() - current.flushed_after_ms) / 300_000);
  return { start: secondsToNs(endSeconds - 3600), end: secondsToNs(endSeconds) };
}

/** Returns the setting that would enable a feature, or undefined if it is enabled. */
export function settingToEnable(
  name: "volume" | "deletes" | "retention" | "rule_editing" | "notifications",
): string | undefined {
  return session.value?.parts.find((part) => part.name === name && !part.on)?.setting;
}

/**
 * Whether the user has this permission for the selected tenant. "fake" is Loki's tenant ID when
 * multi-tenancy is off.
 */
export function hasAccess(access: Access): boolean {
  const tenants = session.value?.tenants[access] ?? [];
  return tenants.includes("*") || tenants.includes(view.value.tenant || "fake");
}

export function hasMultipleTenants(): boolean {
  return view.value.tenant.includes("|") || view.value.tenant === "*";
}

/**
 * Whether a query that would read this many bytes is cheap enough to run without asking the user.
 */
export function mayRunUnconfirmed({ bytes }: { bytes: number }, maxBytes = Infinity): boolean {
  return bytes <= Math.min(maxBytes, session.value?.ask_above_bytes ?? Infinity);
}
