/**
 * Supplies the data for the HTTP status pages of the rings, such as `/ring`. A page lists a ring's
 * members with their health, and lets an operator remove ("forget") a dead one.
 */

import { isAlive } from "../../../core/cluster/ring/health.ts";
import { removeMembers } from "../../../core/cluster/ring/lifecycler.ts";
import type { Config } from "../../../core/config/config.ts";
import type { RingName } from "../../../core/ports/ring.ts";
import type { RingView, Services } from "../../../core/server/http/services.ts";
import { collectMemberFacts } from "../../../core/server/roles/member-facts.ts";
import type { ClusterAccess, Rings } from "../../../core/server/roles/rings.ts";
import { runtime } from "../../platform/runtime.ts";

const PAGE_PATHS: Readonly<Record<RingName, string>> = {
  ingester: "/ring",
  distributor: "/distributor/ring",
  "query-scheduler": "/scheduler/ring",
  "index-gateway": "/indexgateway/ring",
  compactor: "/compactor/ring",
  ruler: "/ruler/ring",
  "pattern-ingester": "/pattern/ring",
  querier: "/querier/ring",
};

const NO_DISTRIBUTOR_RING_MESSAGE =
  "Not running with Global Rating Limit - ring not being used by the Distributor.";

const NO_PATTERN_RING_MESSAGE =
  "Patterns are detected by the ingesters - there is no ring of pattern ingesters.";

/**
 * Returns the pages by URL path, for the ingester ring and the rings that this process joins. The
 * page of a ring that is not in use is just a message that says so.
 */
export function createRingPages(
  config: Config,
  cluster: ClusterAccess,
): NonNullable<Services["rings"]> {
  const { rings } = cluster;
  const names = new Set<RingName>(["ingester", ...rings.lifecyclers().keys()]);
  const pages = [...names].map((name) => [PAGE_PATHS[name], createRingView(rings, name)] as const);
  return {
    ...Object.fromEntries(pages),
    ...(rings.isShared && {
      [PAGE_PATHS.ingester]: {
        ...createRingView(rings, "ingester"),
        collectFacts: () => collectMemberFacts(cluster),
      },
    }),
    ...(!names.has("distributor") && { [PAGE_PATHS.distributor]: NO_DISTRIBUTOR_RING_MESSAGE }),
    ...(config.bool("pattern_ingester.enabled") && {
      [PAGE_PATHS["pattern-ingester"]]: rings.isShared
        ? createRingView(rings, "pattern-ingester")
        : NO_PATTERN_RING_MESSAGE,
    }),
  };
}

function createRingView({ store, config, isShared }: Rings, name: RingName): RingView {
  const { key, lookup } = config(name);
  const { heartbeatTimeoutMs } = lookup;
  const members = () => {
    const check = { nowMs: runtime.clock.nowMs(), heartbeatTimeoutMs };
    return [...store.read(key).values()]
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .map(({ heartbeatSeconds, registeredSeconds, ...instance }) => ({
        ...instance,
        state: isAlive({ heartbeatSeconds }, check) ? instance.state : "UNHEALTHY",
        heartbeatMs: heartbeatSeconds * 1000,
        registeredMs: registeredSeconds * 1000,
      }));
  };
  // Forgetting a standalone member is pointless: its next heartbeat restores it.
  if (!isShared) return { members };
  return { members, forget: (id) => store.update(key, (all) => removeMembers(all, [id])) };
}
