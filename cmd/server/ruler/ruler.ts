/**
 * The ruler as a part of the process. Most servers have a place for rules and none in it, so what reads and evaluates
 * them (ruler-parts.ts) is loaded with the first rule, or the first request for one.
 */

import { handleUnary } from "../../../core/cluster/rpc/call.ts";
import { tenantOfCall } from "../../../core/cluster/rpc/caller.ts";
import { RULER } from "../../../core/cluster/rpc/methods.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import { BadRequest, Unavailable } from "../../../core/model/errors.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { ruleRoutes } from "../../../core/server/routes/rule-routes.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import { hasRules, rulePlace } from "./rule-place.ts";
import type { RulerWorld, RunningRuler } from "./ruler-parts.ts";

export interface ServedRuler {
  readonly routes: readonly Route[];
  readonly handlers: RpcHandlers;
  /** Does not wait for the store of rules. */
  start(): Promise<void>;
  stop(waitMs: number): Promise<void>;
}

/** The ingester of the same process stops after the ruler, and has lines to store. */
const STOP_MS = 5000;
/** A folder without rules is looked at more often than it would be polled: that costs nothing, and somebody is waiting. */
const EMPTY_FOLDER_MS = 5000;

/** As in Loki, a target of several roles does without the ruler where rules have no place. */
export function withRulerIfPlaced(roles: readonly Role[], config: Config): readonly Role[] {
  if (!roles.includes("ruler") || rulePlace(config) !== undefined) return roles;
  if (roles.length > 1) return roles.filter((role) => role !== "ruler");
  throw new BadRequest(
    "-target=ruler needs a place for rules: ruler.storage.type local with a directory, s3, gcs or azure",
  );
}

/** Whether the ruler reads lines itself. */
export function evaluatesHere(config: Config): boolean {
  return config.text("ruler.evaluation.mode") === "local";
}

export function openRuler(settings: AppSettings, world: Omit<RulerWorld, "signal">): ServedRuler {
  const { config } = settings.loaded;
  const { clock } = runtime;
  const { journal, rings } = world;
  const member = config.bool("ruler.enable_sharding") ? rings.place("ruler") : undefined;
  const ending = new AbortController();
  const { signal } = ending;
  let isStarted = false;
  let wasEmpty = false;
  let made: RunningRuler | undefined;

  const place = once(() => rulePlace(config)!(world));
  const running = once(async () => {
    if (!isStarted) throw new Unavailable("the ruler is not running");
    const { makeRuler } = await import("./ruler-parts.ts");
    const it = await makeRuler(settings, await place(), { ...world, signal });
    if (!isStarted) throw new Unavailable("the ruler has stopped");
    made = it;
    await it.ruler.start({ wasEmpty });
    return it;
  });

  async function awaitRules(): Promise<void> {
    while (made === undefined && !signal.aborted) {
      let restMs = config.ms("ruler.poll_interval");
      try {
        const found = await place();
        if (await hasRules(found, signal)) await running();
        wasEmpty = true;
        if ("files" in found) restMs = Math.min(restMs, EMPTY_FOLDER_MS);
      } catch (err) {
        if (isStarted) journal.log("error", "unable to list rules", { err });
      }
      await clock.sleep(restMs, signal);
    }
  }

  return {
    routes: config.bool("ruler.enable_api")
      ? ruleRoutes(async () => (await running()).api, { settings: settings.http, clock })
      : [],
    handlers: handleUnary(
      RULER.rules,
      async (asked, call) => made?.answer(tenantOfCall(call), asked) ?? {},
    ),
    start: async () => {
      await member?.join();
      isStarted = true;
      void awaitRules();
    },
    stop: async (waitMs) => {
      isStarted = false;
      await made?.ruler.stop(Math.min(waitMs, STOP_MS));
      ending.abort();
      // Whoever takes over finds the alerts saved.
      await member?.leave();
    },
  };
}

/** What failed is tried again by the next who asks. */
function once<T>(make: () => Promise<T>): () => Promise<T> {
  let making: Promise<T> | undefined;
  return () => {
    making ??= make().catch((error) => {
      making = undefined;
      throw error;
    });
    return making;
  };
}
