/**
 * Runs the ruler, which evaluates alerting and recording rules, as part of the server. Most servers
 * have no rules, so at first this only registers the routes and polls the rule storage. The
 * evaluator (ruler-factory.ts) is loaded with the first rule or the first request about rules.
 */

import { handleUnary } from "../../../core/cluster/rpc/call.ts";
import { getCallTenant } from "../../../core/cluster/rpc/call-metadata.ts";
import { RULER } from "../../../core/cluster/rpc/methods.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import { BadRequest, Unavailable } from "../../../core/model/errors.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import type { Route } from "../../../core/server/http/route.ts";
import type { Feature } from "../../../core/server/http/services.ts";
import { ruleRoutes } from "../../../core/server/routes/rule-routes.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import { hasRules, ruleStorageOpener } from "./rule-storage.ts";
import type { RulerWiringDeps, RunningRuler } from "./ruler-factory.ts";

export interface RulerService {
  readonly routes: readonly Route[];
  readonly handlers: RpcHandlers;
  /** Starts the ruler. Rules are loaded in the background. */
  start(): Promise<void>;
  stop(waitMs: number): Promise<void>;
}

/**
 * The maximum time that the ruler may take to stop. An ingester in the same process stops
 * afterwards and needs the remaining time to flush.
 */
const STOP_TIMEOUT_MS = 5000;
/**
 * An empty folder is checked more often than `poll_interval`: it is cheap, and the first rule
 * starts sooner.
 */
const EMPTY_FOLDER_POLL_MS = 5000;

/** As in Loki, a target with several roles omits the ruler if there is no rule storage. */
export function dropRulerWithoutStorage(roles: readonly Role[], config: Config): readonly Role[] {
  if (!roles.includes("ruler") || ruleStorageOpener(config) !== undefined) return roles;
  if (roles.length > 1) return roles.filter((role) => role !== "ruler");
  throw new BadRequest(
    "-target=ruler needs rule storage: ruler.storage.type local with a directory, s3, gcs or azure",
  );
}

/**
 * Reports to the web UI whether rules can be edited and notifications are sent, and if not, which
 * setting to change. `routes` are the HTTP routes that this process serves.
 */
export function listRulerFeatures(config: Config, routes: readonly Route[]): Feature[] {
  return [describeRuleEditing(config, routes), describeNotifications(config)];
}

function describeRuleEditing(config: Config, routes: readonly Route[]): Feature {
  const storage = ruleStorageOpener(config);
  const requirements = [
    { setting: "ruler.storage", on: storage !== undefined },
    { setting: "ruler.enable_api", on: config.bool("ruler.enable_api") },
    { setting: "target", on: routes.some(({ path }) => path === "/loki/api/v1/rules") },
    { setting: "ruler.storage.local.writable", on: !storage?.isReadOnly },
  ];
  const firstUnmet = requirements.find(({ on }) => !on);
  return { name: "rule_editing", ...(firstUnmet ?? requirements[0]!) };
}

function describeNotifications(config: Config): Feature {
  const setting = "ruler.alertmanager_url";
  const on = config.text(setting) !== "" || config.text("ruler.webhook_url") !== "";
  return { name: "notifications", on, setting };
}

/** Whether rule queries run in this process instead of on a query frontend. */
export function evaluatesLocally(config: Config): boolean {
  return config.text("ruler.evaluation.mode") === "local";
}

/**
 * Creates the ruler's routes and lifecycle. Once started, it polls the rule storage and loads the
 * evaluator when the first rule appears.
 */
export function openRuler(
  settings: AppSettings,
  deps: Omit<RulerWiringDeps, "signal">,
): RulerService {
  const { config } = settings.loaded;
  const { clock } = runtime;
  const { logger, rings } = deps;
  const lifecycler = config.bool("ruler.enable_sharding") ? rings.lifecycler("ruler") : undefined;
  const shutdown = new AbortController();
  const { signal } = shutdown;
  let isStarted = false;
  // Whether an earlier poll found no rules, in which case every rule found later is new.
  let wasEmpty = false;
  let instance: RunningRuler | undefined;

  const openStorage = once(() => ruleStorageOpener(config)!(deps));
  const ensureRunning = once(async () => {
    if (!isStarted) throw new Unavailable("the ruler is not running");
    const { createRuler } = await import("./ruler-factory.ts");
    const created = await createRuler(settings, await openStorage(), { ...deps, signal });
    if (!isStarted) throw new Unavailable("the ruler has stopped");
    instance = created;
    await created.ruler.start({ wasEmpty });
    return created;
  });

  async function pollUntilRulesExist(): Promise<void> {
    while (instance === undefined && !signal.aborted) {
      let delayMs = config.ms("ruler.poll_interval");
      try {
        const storage = await openStorage();
        if (await hasRules(storage, signal)) await ensureRunning();
        wasEmpty = true;
        if ("files" in storage) delayMs = Math.min(delayMs, EMPTY_FOLDER_POLL_MS);
      } catch (err) {
        if (isStarted) logger.log("error", "unable to list rules", { err });
      }
      await clock.sleep(delayMs, signal);
    }
  }

  return {
    routes: config.bool("ruler.enable_api")
      ? ruleRoutes(async () => (await ensureRunning()).api, { settings: settings.http, clock })
      : [],
    handlers: handleUnary(
      RULER.rules,
      async (request, call) => instance?.listRules(getCallTenant(call), request) ?? {},
    ),
    start: async () => {
      await lifecycler?.join();
      isStarted = true;
      void pollUntilRulesExist();
    },
    stop: async (waitMs) => {
      isStarted = false;
      await instance?.ruler.stop(Math.min(waitMs, STOP_TIMEOUT_MS));
      shutdown.abort();
      // Leave the ring last, so that the alert state is saved before another ruler takes over.
      await lifecycler?.leave();
    },
  };
}

/** Memoizes a successful result. After a failure, the next call retries. */
function once<T>(make: () => Promise<T>): () => Promise<T> {
  let pending: Promise<T> | undefined;
  return () => {
    pending ??= make().catch((error) => {
      pending = undefined;
      throw error;
    });
    return pending;
  };
}
