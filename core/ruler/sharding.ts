/**
 * Divides the rule groups among the rulers of a cluster, using the hash ring. Also picks the moment
 * within its interval at which each group is evaluated, so that the groups do not all run at once.
 */

import { TokenTable } from "../cluster/ring/token-table.ts";
import { fnv1, fnv1a } from "../lib/bytes/fnv1.ts";
import { utf8 } from "../lib/bytes/text.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Ring } from "../ports/ring.ts";
import type { GroupState } from "./evaluation/group-state.ts";
import { getRuleIdentity, type StoredGroup } from "./rules/group.ts";

/** The unit of assignment: a group, or a single rule with `by-rule`. */
export interface RuleShard {
  readonly id: string;
  readonly token: number;
  readonly group: StoredGroup;
}

export interface Sharding {
  readonly ring: Ring;
  /** This ruler's ID in the ring. */
  readonly instanceId: string;
  readonly isByRule: boolean;
  /** The number of rulers per tenant; 0 for all. */
  getShardSize(tenant: Tenant): number;
}

export function splitIntoShards(group: StoredGroup, isByRule: boolean): RuleShard[] {
  const names = [group.tenant, group.namespace, group.name];
  if (!isByRule) return [createShard(names, group)];
  const identities = group.rules.map(getRuleIdentity);
  return [...new Set(identities)].map((identity) =>
    createShard([...names, identity], {
      ...group,
      rules: group.rules.filter((_, index) => identities[index] === identity),
    }),
  );
}

/** A group's token is the same as in Loki: the hash of its names, joined by 0xff bytes. */
function createShard(names: readonly string[], group: StoredGroup): RuleShard {
  const bytes = Uint8Array.from(names.flatMap((name) => [0xff, ...utf8(name)])).subarray(1);
  return { id: JSON.stringify(names), token: fnv1a(bytes), group };
}

/**
 * Returns the shards that this ruler owns. A shard belongs to the next healthy ruler on the ring,
 * so it is taken over even while a dead ruler is still listed there.
 */
export function selectOwnedShards(
  shards: readonly RuleShard[],
  { ring, instanceId, getShardSize }: Sharding,
): RuleShard[] {
  const all = new TokenTable(ring.healthy("write"));
  const tables = new Map<Tenant, TokenTable>();
  const buildTable = (tenant: Tenant) => {
    const subset =
      getShardSize(tenant) > 0 ? ring.shard(tenant, getShardSize(tenant)).healthy("write") : [];
    return subset.length > 0 ? new TokenTable(subset) : all;
  };
  return shards.filter(({ token, group: { tenant } }) => {
    const table = tables.get(tenant) ?? buildTable(tenant);
    tables.set(tenant, table);
    const [first] = table.ownersClockwiseFrom(token);
    return first !== undefined && table.instances[first]!.id === instanceId;
  });
}

/**
 * Returns when a group is evaluated within its interval. The offset is a hash, so it is the same
 * across restarts and rulers. Groups with the same first selector get the same offset and can share
 * a query; others are spread over the interval.
 */
export function computeOffsetMs({ group, rules, intervalMs }: GroupState): number {
  const streams = rules.find(({ expression }) => expression?.firstSelector)?.expression
    ?.firstSelector;
  const key = streams ?? `${group.name} ${group.namespace}`;
  return fnv1(utf8(`${key} ${group.tenant}`)) % intervalMs;
}
