/**
 * Lets queries read the pushes that still wait in the inbox. Each read loads the matching streams
 * into a temporary ingester. It must come before the store's source, because lines move that way.
 */

import type { CacheRegion, MemoryCache } from "../../lib/cache/cache.ts";
import { mapWithLookahead } from "../../lib/concurrency/lookahead.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import { lineBytes } from "../../model/block.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { addWarning } from "../../model/stats.ts";
import { msToNs } from "../../model/time.ts";
import { withAffectedRange } from "../../model/warnings.ts";
import { type LogSource, type Select, wrapSource } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { ObjectInfo, ObjectStore } from "../../ports/object-store.ts";
import { parseKeyTimestamp } from "../../storage/compactor/keys.ts";
import { IngesterSource } from "../ingester/source.ts";
import { DAMAGED_PUSHES_PREFIX, decodePushObject, PUSHES_PREFIX } from "./push-object.ts";
import { createPushIngester, type PushIngesterDeps } from "./store-pushes.ts";

const CONCURRENT_READS = 5;
const CACHE_BYTES = 8 << 20;
/** The estimated memory of a cache entry, or of a label in it, besides the text. */
const OVERHEAD_BYTES = 100;

export interface InboxSourceDeps extends Pick<PushIngesterDeps, "schema" | "codecs" | "clock"> {
  readonly objects: ObjectStore;
  readonly limits: LimitsProvider;
  readonly cache: MemoryCache;
  /** A query does not read a larger backlog, and is then incomplete. */
  readonly maxBacklog: { readonly pushes: number; readonly bytes: number };
  /** Makes the next lookup in the store use new listings. */
  readonly expireListings: () => void;
}

/** What a read needs to know to skip a stream of a push. Both times are inclusive. */
interface StreamBounds {
  readonly labels: Labels;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export function createInboxSource(deps: InboxSourceDeps): LogSource {
  const reader = new InboxReader(deps);
  return wrapSource(async (read, select) => await read(await reader.load(select)));
}

class InboxReader {
  readonly #deps: InboxSourceDeps;
  readonly #objects: CacheRegion<Uint8Array>;
  readonly #bounds: CacheRegion<readonly StreamBounds[]>;
  /** A query may read many times, but lists each tenant's inbox once. The keys are its statistics. */
  readonly #listings = new WeakMap<object, Map<string, Promise<readonly ObjectInfo[]>>>();

  constructor(deps: InboxSourceDeps) {
    this.#deps = deps;
    this.#objects = deps.cache.region("pushes", { maxBytes: CACHE_BYTES });
    this.#bounds = deps.cache.region("push_bounds", { maxBytes: CACHE_BYTES });
  }

  async load(select: Select): Promise<LogSource> {
    const { tenant, stats = {}, from, through } = select;
    const listings = this.#listings.get(stats) ?? new Map();
    this.#listings.set(stats, listings);
    if (!listings.has(tenant)) listings.set(tenant, this.#list(select));
    const matchers = select.matchers.map(compileMatcher);
    const isWanted = ({ labels, minTime, maxTime }: StreamBounds) =>
      minTime <= through && maxTime >= from && matchesAll(matchers, labels);
    const pushes: readonly ObjectInfo[] = await listings.get(tenant);
    const keys = pushes
      .map(({ key }) => key)
      .filter((key) => this.#bounds.get(key)?.some(isWanted) !== false);
    const ingester = createPushIngester({
      ...this.#deps,
      encoding: "snappy",
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
    });
    const objects = mapWithLookahead(keys, CONCURRENT_READS, (key) => this.#fetch(key, select));
    for await (const [key, bytes] of objects) {
      if (bytes === undefined) continue;
      try {
        const streams = decodePushObject(bytes);
        const bounds = streams.map(findBounds);
        const labelCount = streams.reduce((sum, { labels }) => sum + labels.length, 1);
        const textBytes = streams.reduce((sum, { labelText }) => sum + labelText.length, 0);
        this.#bounds.set(key, bounds, OVERHEAD_BYTES * labelCount + textBytes);
        const wanted = streams.filter((_, index) => isWanted(bounds[index]!));
        for (const { rows } of wanted) select.memory?.reserve(lineBytes(rows));
        if (wanted.length > 0) await ingester.push(tenant, wanted);
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        this.#objects.delete(key);
        this.#warnOfPush(select, key, `the pending push ${key} cannot be read: ${error.message}`);
      }
    }
    return new IngesterSource(ingester);
  }

  async #list(select: Select): Promise<readonly ObjectInfo[]> {
    const { objects, maxBacklog, expireListings } = this.#deps;
    const options = select.signal ? { signal: select.signal } : {};
    let pushes: ObjectInfo[] = [];
    let bytes = 0;
    for await (const push of objects.list(`${PUSHES_PREFIX}${select.tenant}/`, options)) {
      bytes += push.size;
      if (pushes.push(push) <= maxBacklog.pushes && bytes <= maxBacklog.bytes) continue;
      warn(
        select,
        "too many pushes are pending to read them; store them with POST /flush, or check the worker's triggers",
      );
      pushes = [];
      break;
    }
    for await (const { key } of objects.list(`${DAMAGED_PUSHES_PREFIX}${select.tenant}/`, options))
      this.#warnOfPush(
        select,
        key,
        `the push ${key} is damaged, and \`lokits compact accept-loss\` removes it`,
      );
    // A push that has left the inbox is in an index file that a cached listing may lack.
    expireListings();
    return pushes;
  }

  /** A push may be rewritten without the streams that were stored, so a cached one is a superset. */
  #fetch(key: string, { signal }: Select): Promise<Uint8Array | undefined> {
    const { objects, expireListings } = this.#deps;
    const load = async () => {
      const value = await objects.get(key, signal ? { signal } : {});
      // The push, or a part of it, may have been stored since the listing.
      expireListings();
      return value && { value, bytes: value.length + OVERHEAD_BYTES };
    };
    return this.#objects.load(key, load, signal);
  }

  /** A push has no line that is further ahead of its arrival than the tenant's limits allow. */
  #warnOfPush(select: Select, key: string, text: string): void {
    const pushedMs = parseKeyTimestamp(key.slice(0, key.lastIndexOf("/") + 1), key);
    if (pushedMs === undefined) return;
    const throughMs = pushedMs + this.#deps.limits.forTenant(select.tenant).creationGracePeriodMs;
    if (select.from <= msToNs(throughMs))
      warn(select, withAffectedRange(text, { fromMs: -Infinity, throughMs }));
  }
}

function warn({ stats }: Select, text: string): void {
  if (stats === undefined) throw new Unavailable(text);
  addWarning(stats, text);
}

function findBounds({ labels, rows }: PushStream): StreamBounds {
  let minTime = rows.times[0] ?? 0n;
  let maxTime = minTime;
  for (const time of rows.times.subarray(0, rows.rows)) {
    if (time < minTime) minTime = time;
    if (time > maxTime) maxTime = time;
  }
  return { labels, minTime, maxTime };
}
