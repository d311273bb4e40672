/** The roles of this process. A start and `-verify-config` both get them here, so they refuse the same targets. */
import { type Role, rolesOf, targetProblem } from "../../../core/config/targets.ts";
import {
  isWhole,
  NO_RING_HOME,
  storeProblem,
} from "../../../core/server/settings/ring-settings.ts";
import type { CheckedSettings } from "../config.ts";
import { withRulerIfPlaced } from "../ruler/ruler.ts";

/** Throws when the target cannot run with this configuration. */
export function startedRoles(settings: CheckedSettings): readonly Role[] {
  const {
    target,
    loaded: { config },
  } = settings;
  const wrongTarget = targetProblem(target);
  if (wrongTarget !== undefined) throw new Error(wrongTarget);
  const named = rolesOf(target, { legacy: config.bool("legacy_read_target") });
  const roles = withRulerIfPlaced(named, config).filter(
    (role) => role !== "pattern-ingester" || config.bool("pattern_ingester.enabled"),
  );
  const noRing = roles.length === 0 || isWhole(roles) ? undefined : ringProblem(settings);
  if (noRing !== undefined) throw new Error(noRing);
  return roles;
}

/** Consul is the default, and is not looked for unless somebody has named it. */
function ringProblem({ loaded: { config, isSet } }: CheckedSettings): string | undefined {
  const blocks = ["ingester.lifecycler.ring.kvstore", "common.ring.kvstore"];
  const isNamed = blocks.some((block) => isSet(`${block}.store`) || !config.isDefaultBelow(block));
  return isNamed ? storeProblem(config) : NO_RING_HOME;
}
