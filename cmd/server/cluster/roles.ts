/**
 * Works out which roles (distributor, ingester, querier and so on) this process runs from its
 * `-target`, such as `all` or `write`. Start-up and `-verify-config` both use this, so they reject
 * the same targets.
 */
import { type Role, rolesOf, targetProblem } from "../../../core/config/targets.ts";
import {
  findRingStoreProblem,
  isSelfContained,
  NO_RING_BACKEND,
} from "../../../core/server/settings/ring-settings.ts";
import type { CheckedSettings } from "../config.ts";
import { dropRulerWithoutStorage } from "../ruler/ruler-features.ts";

/**
 * Returns the target's roles, without those that the configuration disables. Throws if the target
 * is invalid, or if it needs other processes but has no ring store through which to find them.
 */
export function resolveRoles(settings: CheckedSettings): readonly Role[] {
  const {
    target,
    loaded: { config },
  } = settings;
  const targetError = targetProblem(target);
  if (targetError !== undefined) throw new Error(targetError);
  const targetRoles = rolesOf(target, { legacy: config.bool("legacy_read_target") });
  const roles = dropRulerWithoutStorage(targetRoles, config).filter(
    (role) => role !== "pattern-ingester" || config.bool("pattern_ingester.enabled"),
  );
  const needsOtherProcesses = roles.length > 0 && !isSelfContained(roles);
  const ringError = needsOtherProcesses ? findRingProblem(settings) : undefined;
  if (ringError !== undefined) throw new Error(ringError);
  return roles;
}

/**
 * Returns an error message if there is no usable ring store. Loki's default, Consul, counts only if
 * the configuration names it or changes a `kvstore` setting.
 */
function findRingProblem({ loaded: { config, isSet } }: CheckedSettings): string | undefined {
  const blocks = ["ingester.lifecycler.ring.kvstore", "common.ring.kvstore"];
  const isConfigured = blocks.some(
    (block) => isSet(`${block}.store`) || !config.isDefaultBelow(block),
  );
  return isConfigured ? findRingStoreProblem(config) : NO_RING_BACKEND;
}
