/** Who evaluates a group, and when within its interval. */
import { fnv1, fnv1a } from "../bytes/fnv1.ts";
import { utf8 } from "../bytes/text.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Ring } from "../ports/ring.ts";
import { TokenTable } from "../ring/token-table.ts";
import type { GroupState } from "./evaluation/group-state.ts";
import { identityOf, type StoredGroup } from "./rules/group.ts";

/** What one ruler takes as a whole: a group, or with `by-rule` a rule of it. */
export interface Share {
  readonly id: string;
  readonly token: number;
  readonly group: StoredGroup;
}

export interface Sharding {
  readonly ring: Ring;
  /** This ruler's id in it. */
  readonly self: string;
  readonly isByRule: boolean;
  /** How many rulers work for a tenant; 0 for all. */
  sizeOf(tenant: Tenant): number;
}

export function sharesOf(group: StoredGroup, isByRule: boolean): Share[] {
  const names = [group.tenant, group.namespace, group.name];
  if (!isByRule) return [shareOf(names, group)];
  const identities = group.rules.map(identityOf);
  return [...new Set(identities)].map((identity) =>
    shareOf([...names, identity], {
      ...group,
      rules: group.rules.filter((_, at) => identities[at] === identity),
    }),
  );
}

/** The token of a group is Loki's. */
function shareOf(names: readonly string[], group: StoredGroup): Share {
  const bytes = Uint8Array.from(names.flatMap((name) => [0xff, ...utf8(name)])).subarray(1);
  return { id: JSON.stringify(names), token: fnv1a(bytes), group };
}

/** A share is of the next healthy ruler on the ring: those of a silent one are taken before it is forgotten. */
export function ownShares(shares: readonly Share[], { ring, self, sizeOf }: Sharding): Share[] {
  const all = new TokenTable(ring.healthy("write"));
  const tables = new Map<Tenant, TokenTable>();
  const tableOf = (tenant: Tenant) => {
    const some = sizeOf(tenant) > 0 ? ring.shard(tenant, sizeOf(tenant)).healthy("write") : [];
    return some.length > 0 ? new TokenTable(some) : all;
  };
  return shares.filter(({ token, group: { tenant } }) => {
    const table = tables.get(tenant) ?? tableOf(tenant);
    tables.set(tenant, table);
    const [first] = table.from(token);
    return first !== undefined && table.instances[first]!.id === self;
  });
}

/**
 * The same after a restart and on every ruler. Groups that begin with the same streams are due together, and so share
 * their scans; others are spread over the interval.
 */
export function offsetOf({ group, rules, intervalMs }: GroupState): number {
  const streams = rules.find(({ expression }) => expression?.streams)?.expression?.streams;
  return (
    fnv1(utf8(`${streams ?? `${group.name} ${group.namespace}`} ${group.tenant}`)) % intervalMs
  );
}
