/** The parts that a process starts for its roles, by the names that Loki has for them. */
import type { Role } from "../../core/config/targets.ts";
import { sharesRings } from "./cluster/rings.ts";
import type { AppSettings } from "./config.ts";

/** Loki's names of what this process has, in the order in which they start. */
export function namesOf({ loaded, limitsReloadMs }: AppSettings, roles: readonly Role[]): string[] {
  const { config } = loaded;
  const isShared = sharesRings(config);
  // A querier beside an ingester answers its own port, and works for a queue only when one is configured.
  const hasQueue =
    config.text("frontend_worker.frontend_address") !== "" ||
    config.text("frontend_worker.scheduler_address") !== "" ||
    (isShared &&
      loaded.isSet("query_scheduler.use_scheduler_ring") &&
      config.bool("query_scheduler.use_scheduler_ring"));
  return [
    ...["server", ...(isShared ? ["ring"] : []), ...(usesStore(roles) ? ["store"] : [])],
    ...(config.bool("pattern_ingester.enabled") && !roles.includes("pattern-ingester")
      ? ["pattern-ingester"]
      : []),
    ...roles,
    ...(roles.includes("querier") && (hasQueue || !roles.includes("ingester"))
      ? ["querier-worker"]
      : []),
    ...(limitsReloadMs > 0 ? ["runtime-config"] : []),
  ];
}

/** Distributors, frontends and schedulers never see a chunk. */
function usesStore(roles: readonly Role[]): boolean {
  return (["ingester", "querier", "index-gateway", "compactor"] as const).some((role) =>
    roles.includes(role),
  );
}
