/**
 * Defines the two server modules for the ruler role, which evaluates alerting and recording rules.
 */

import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { evaluatesLocally, openRuler, type RulerService } from "../ruler/ruler.ts";
import type { ModuleContext } from "./context.ts";

/**
 * Creates the ruler without starting it. This module starts before the HTTP and gRPC servers, which
 * serve the ruler's API.
 */
export function rulerApiModule(
  context: ModuleContext,
  querier: InstanceModule<Querier>,
): InstanceModule<RulerService> {
  const { cluster, deletes, telemetry } = context;
  const settings = { ...context.settings, storage: context.storage };
  const { config } = settings.loaded;
  return defineModule({
    name: "rules",
    needs: ["deletes", evaluatesLocally(config) ? "querier" : "ring"],
    open: () => {
      const localQuerier = evaluatesLocally(config) ? querier.instance : undefined;
      return openRuler(settings, {
        ...telemetry,
        querier: localQuerier,
        deletes: deletes.instance.filters,
        rings: cluster.instance.rings,
      });
    },
  });
}

/** Starts evaluating rules once the logs can be read. */
export function rulerEvaluationModule(
  { settings, hasRole }: ModuleContext,
  rules: InstanceModule<RulerService>,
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
