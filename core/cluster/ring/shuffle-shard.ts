/**
 * Shuffle sharding gives each tenant a subset of the instances, which isolates tenants from each
 * other. As in Loki, a generator seeded with the tenant's name picks positions on the ring.
 */

import { md5 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { RingInstance } from "../../ports/ring.ts";
import { GoRandom } from "./go-random.ts";
import { TokenTable } from "./token-table.ts";

export interface Shard {
  readonly tenant: string;
  readonly size: number;
  readonly zoneAware: boolean;
}

/** Returns the tenant's instances. In a zone-aware ring, every zone contributes equally. */
export function selectShard(
  instances: readonly RingInstance[],
  { tenant, size, zoneAware }: Shard,
): readonly RingInstance[] {
  if (size >= instances.length) return instances;
  const zones = zoneAware ? [...new Set(instances.map(({ zone }) => zone))] : [""];
  const perZone = Math.ceil(size / zones.length);
  const chosen = new Set<RingInstance>();
  for (const zone of zones) {
    const zoneInstances = zoneAware
      ? instances.filter((instance) => instance.zone === zone)
      : instances;
    const table = new TokenTable(zoneInstances);
    const random = new GoRandom(computeSeed(tenant, zone));
    for (let count = 0; count < perZone; count++) {
      const next = firstFree(table, random.uint32(), chosen);
      if (next === undefined) break;
      chosen.add(next);
    }
  }
  return instances.filter((instance) => chosen.has(instance));
}

/** Returns the first instance clockwise from a key that is neither chosen nor read-only. */
function firstFree(
  table: TokenTable,
  key: number,
  chosen: ReadonlySet<RingInstance>,
): RingInstance | undefined {
  for (const owner of table.ownersClockwiseFrom(key)) {
    const instance = table.instances[owner]!;
    if (!chosen.has(instance) && instance.isReadOnly !== true) return instance;
  }
  return undefined;
}

function computeSeed(tenant: string, zone: string): bigint {
  const digest = md5(utf8(zone === "" ? tenant : `${tenant}\0${zone}`));
  return new DataView(digest.buffer, digest.byteOffset).getBigInt64(0);
}
