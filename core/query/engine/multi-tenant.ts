/**
 * Supports multi-tenant queries (`X-Scope-OrgID: a|b`). Each stream gets the label `__tenant_id__`,
 * which selectors can match, and the strictest of the tenants' limits apply.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { byName, labelValue } from "../../lib/labels/labels.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import type { StreamId } from "../../model/block.ts";
import type { Limits } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";

export const TENANT_ID = "__tenant_id__";
/** A stream's own `__tenant_id__` label is renamed to this. */
const ORIGINAL_TENANT_ID = "original___tenant_id__";

/**
 * Reads one tenant's data from a source, regardless of `Select.tenant`, and adds the tenant label
 * to each stream.
 */
export class TenantSource implements LogSource {
  readonly #source: LogSource;
  readonly #tenant: Tenant;

  constructor(source: LogSource, tenant: Tenant) {
    this.#source = source;
    this.#tenant = tenant;
  }

  async streams(select: Select, hints: ReadHints = {}): Promise<StreamSpans[]> {
    const tenantSelect = this.#rewriteSelect(select);
    if (tenantSelect === undefined) return [];
    // The other hints would let the source run the pipeline without the tenant label.
    const { literals, listsOnly, locatesChunks, allowsRuns, byStream, page } = hints;
    const validHints = { literals, listsOnly, locatesChunks, allowsRuns, byStream, page };
    const found = await this.#source.streams(tenantSelect, validHints);
    return found.map(({ stream, spans }) => ({ stream: this.#addTenantLabel(stream), spans }));
  }

  async labelNames(select: Select): Promise<string[]> {
    const tenantSelect = this.#rewriteSelect(select);
    if (tenantSelect === undefined) return [TENANT_ID];
    const names = (await this.#source.labelNames(tenantSelect)).map((name) =>
      name === TENANT_ID ? ORIGINAL_TENANT_ID : name,
    );
    return [...names, TENANT_ID].sort(compareText);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    const tenantSelect = this.#rewriteSelect(select);
    if (tenantSelect === undefined) return [];
    if (name === TENANT_ID) return [this.#tenant];
    return await this.#source.labelValues(
      tenantSelect,
      name === ORIGINAL_TENANT_ID ? TENANT_ID : name,
    );
  }

  async series(select: Select): Promise<StreamId[]> {
    const tenantSelect = this.#rewriteSelect(select);
    if (tenantSelect === undefined) return [];
    return (await this.#source.series(tenantSelect)).map((stream) => this.#addTenantLabel(stream));
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const tenantSelect = this.#rewriteSelect(select);
    if (tenantSelect === undefined) return [];
    return (await this.#source.volume({ ...tenantSelect, sumsBy: undefined })).map((volume) => ({
      ...volume,
      stream: this.#addTenantLabel(volume.stream),
    }));
  }

  /** Rewrites a select for this tenant. Returns undefined if its matchers exclude the tenant. */
  #rewriteSelect(select: Select): Select | undefined {
    const matchers: Matcher[] = [];
    for (const matcher of select.matchers) {
      if (matcher.name === ORIGINAL_TENANT_ID) matchers.push({ ...matcher, name: TENANT_ID });
      else if (matcher.name !== TENANT_ID) matchers.push(matcher);
      else if (!compileMatcher(matcher).test(this.#tenant)) return undefined;
    }
    const { wants } = select;
    return {
      ...select,
      tenant: this.#tenant,
      matchers,
      ...(wants && { wants: (stream: StreamId) => wants(this.#addTenantLabel(stream)) }),
    };
  }

  #addTenantLabel({ labels, fingerprint }: StreamId): StreamId {
    const existingValue = labelValue(labels, TENANT_ID);
    const rest = existingValue === "" ? labels : labels.filter(([name]) => name !== TENANT_ID);
    const original = existingValue === "" ? [] : [[ORIGINAL_TENANT_ID, existingValue] as const];
    const withTenant = [...rest, ...original, [TENANT_ID, this.#tenant] as const].sort(byName);
    return { labels: withTenant, fingerprint };
  }
}

/**
 * Combines the limits of several tenants. The strictest value wins, so a value is unlimited only if
 * it is unlimited for all tenants.
 */
export function mergeTenantLimits(all: readonly Limits[]): Limits {
  return all.reduce(mergeLimitPair);
}

function mergeLimitPair(a: Limits, b: Limits): Limits {
  const limits: Record<string, unknown> = { ...a };
  for (const [name, value] of Object.entries(b)) {
    const current = limits[name];
    if (typeof current === "number") limits[name] = minLimit(current, value as number);
    else if (typeof current === "boolean") limits[name] = current && (value as boolean);
  }
  return {
    ...(limits as unknown as Limits),
    // For these two limits, 0 means that querying is disabled rather than unlimited.
    maxQueryParallelism: Math.min(a.maxQueryParallelism, b.maxQueryParallelism),
    tsdbMaxQueryParallelism: Math.min(a.tsdbMaxQueryParallelism, b.tsdbMaxQueryParallelism),
    // For the following limits, the larger value is the stricter one.
    maxCacheFreshnessMs: Math.max(a.maxCacheFreshnessMs, b.maxCacheFreshnessMs),
    maxStatsCacheFreshnessMs: Math.max(a.maxStatsCacheFreshnessMs, b.maxStatsCacheFreshnessMs),
    maxMetadataCacheFreshnessMs: Math.max(
      a.maxMetadataCacheFreshnessMs,
      b.maxMetadataCacheFreshnessMs,
    ),
    minimumLabelsNumber: Math.max(a.minimumLabelsNumber, b.minimumLabelsNumber),
    requiredLabels: [...new Set([...a.requiredLabels, ...b.requiredLabels])],
    blockedQueries: [...a.blockedQueries, ...b.blockedQueries],
    shardAggregations: a.shardAggregations.filter((name) => b.shardAggregations.includes(name)),
  };
}

/** Returns the smaller of two limits, where 0 means unlimited. */
function minLimit(a: number, b: number): number {
  if (a <= 0 || b <= 0) return Math.max(a, b);
  return Math.min(a, b);
}
