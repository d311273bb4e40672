/**
 * Multi-tenant queries (`a|b` in the header). Each stream gets the label `__tenant_id__`, which
 * selectors can match.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { byName, labelValue } from "../../lib/labels/labels.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import type { StreamId } from "../../model/block.ts";
import type { Limits } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";

export const TENANT_ID = "__tenant_id__";
/** A stream's own `__tenant_id__` label is renamed to this. */
const ORIGINAL = "original___tenant_id__";

/** A view of one tenant's data in a source. It ignores the tenant of the select. */
export class TenantSource implements LogSource {
  readonly #source: LogSource;
  readonly #tenant: Tenant;

  constructor(source: LogSource, tenant: Tenant) {
    this.#source = source;
    this.#tenant = tenant;
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const own = this.#rewriteSelect(select);
    if (own === undefined) return [];
    // Another process would run the stages without that label.
    const found = await this.#source.streams({
      ...own,
      allowsPushdown: false,
      encodedPipeline: undefined,
    });
    return found.map(({ stream, spans }) => ({ stream: this.#addTenantLabel(stream), spans }));
  }

  async labelNames(select: Select): Promise<string[]> {
    const own = this.#rewriteSelect(select);
    if (own === undefined) return [TENANT_ID];
    const names = (await this.#source.labelNames(own)).map((name) =>
      name === TENANT_ID ? ORIGINAL : name,
    );
    return [...names, TENANT_ID].sort(compareText);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    const own = this.#rewriteSelect(select);
    if (own === undefined) return [];
    if (name === TENANT_ID) return [this.#tenant];
    return await this.#source.labelValues(own, name === ORIGINAL ? TENANT_ID : name);
  }

  async series(select: Select): Promise<StreamId[]> {
    const own = this.#rewriteSelect(select);
    if (own === undefined) return [];
    return (await this.#source.series(own)).map((stream) => this.#addTenantLabel(stream));
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const own = this.#rewriteSelect(select);
    if (own === undefined) return [];
    return (await this.#source.volume(own)).map((volume) => ({
      ...volume,
      stream: this.#addTenantLabel(volume.stream),
    }));
  }

  /** Rewrites a select for this tenant. Returns undefined if its matchers exclude the tenant. */
  #rewriteSelect(select: Select): Select | undefined {
    const matchers: Matcher[] = [];
    for (const matcher of select.matchers) {
      if (matcher.name === ORIGINAL) matchers.push({ ...matcher, name: TENANT_ID });
      else if (matcher.name !== TENANT_ID) matchers.push(matcher);
      else if (!compileMatcher(matcher).test(this.#tenant)) return undefined;
    }
    return { ...select, tenant: this.#tenant, matchers };
  }

  #addTenantLabel({ labels, fingerprint }: StreamId): StreamId {
    const own = labelValue(labels, TENANT_ID);
    const rest = own === "" ? labels : labels.filter(([name]) => name !== TENANT_ID);
    const original = own === "" ? [] : [[ORIGINAL, own] as const];
    const named = [...rest, ...original, [TENANT_ID, this.#tenant] as const].sort(byName);
    return { labels: named, fingerprint };
  }
}

/**
 * Combines the limits of several tenants. The strictest value wins, and a limit is off only if it
 * is off for all.
 */
export function mergeTenantLimits(all: readonly Limits[]): Limits {
  return all.reduce(stricter);
}

function stricter(a: Limits, b: Limits): Limits {
  const limits: Record<string, unknown> = { ...a };
  for (const [name, value] of Object.entries(b)) {
    const own = limits[name];
    if (typeof own === "number") limits[name] = minLimit(own, value as number);
    else if (typeof own === "boolean") limits[name] = own && (value as boolean);
  }
  return {
    ...(limits as unknown as Limits),
    // For these two, 0 disables querying instead of the limit.
    maxQueryParallelism: Math.min(a.maxQueryParallelism, b.maxQueryParallelism),
    tsdbMaxQueryParallelism: Math.min(a.tsdbMaxQueryParallelism, b.tsdbMaxQueryParallelism),
    minimumLabelsNumber: Math.max(a.minimumLabelsNumber, b.minimumLabelsNumber),
    requiredLabels: [...new Set([...a.requiredLabels, ...b.requiredLabels])],
    blockedQueries: [...a.blockedQueries, ...b.blockedQueries],
    shardAggregations: a.shardAggregations.filter((name) => b.shardAggregations.includes(name)),
  };
}

/** 0 is no limit. */
function minLimit(a: number, b: number): number {
  if (a <= 0 || b <= 0) return Math.max(a, b);
  return Math.min(a, b);
}
