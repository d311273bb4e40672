/**
 * Defines the two server modules for the ruler role, which evaluates alerting and recording rules.
 */

import { join } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import type { Network } from "../../../core/ruler/send/endpoint.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { createRulerRole, type RulerRole } from "../../../core/server/roles/ruler.ts";
import { createNetworkPorts } from "../cluster/grpc.ts";
import { guessPageUrl, isShardedByDefault } from "../ruler/chat-defaults.ts";
import { ruleStorageOpener } from "../ruler/rule-storage.ts";
import { evaluatesLocally } from "../ruler/ruler-features.ts";
import { collectStrayRules } from "../ruler/stray-rules.ts";
import type { ModuleContext } from "./context.ts";

/**
 * Creates the ruler without starting it. This module starts before the HTTP and gRPC servers, which
 * serve the ruler's API.
 */
export function rulerApiModule(
  context: ModuleContext,
  querier: InstanceModule<Querier>,
): InstanceModule<RulerRole> {
  const { settings, storage, cluster, deletes, telemetry, shared } = context;
  const { loaded, limits, http } = settings;
  const { config } = loaded;
  let network: Promise<Network> | undefined;
  return defineModule({
    name: "rules",
    needs: ["deletes", evaluatesLocally(config) ? "querier" : "ring"],
    open: async () => {
      await collectStrayRules(config, storage.stores.at(-1)!.objects, telemetry);
      return createRulerRole(shared, {
        ...createNetworkPorts(shared),
        http,
        querier: evaluatesLocally(config) ? querier.instance : undefined,
        deletes: deletes.instance.filters,
        rings: cluster.instance.rings,
        overridesOf: (tenant) => limits.overrides.limits.get(tenant),
        withOverrides: (layer) => loaded.withOverrides(layer),
        openStorage: () => ruleStorageOpener(config)!(telemetry),
        objects: storage.stores.at(-1)!.objects,
        openFolder: (...segments) => new DiskObjectStore(join(...segments)),
        post: async (endpoint, request) => {
          // The HTTP client is loaded with the first notification.
          network ??= import("../ruler/ruler-network.ts").then(({ rulerNetwork }) =>
            rulerNetwork(),
          );
          return await (await network).post(endpoint, request);
        },
        getOffsetMs: undefined,
        isShardedByDefault: isShardedByDefault(config),
        fallbackPageUrl: guessPageUrl(config),
      });
    },
  });
}

/** Starts evaluating rules once the logs can be read. */
export function rulerEvaluationModule(
  { settings, hasRole }: ModuleContext,
  rules: InstanceModule<RulerRole>,
): Module {
  const { config } = settings.loaded;
  const needs = ["grpc", "limits"];
  if (hasRole("ingester")) needs.push("ingester");
  else if (evaluatesLocally(config)) needs.push("store");
  return {
    name: "ruler",
    needs,
    start: () => rules.instance.start(),
    stop: (waitMs) => rules.instance.stop(waitMs),
  };
}
