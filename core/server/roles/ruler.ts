/**
 * The ruler role, which evaluates alerting and recording rules. Most servers have no rules, so at
 * first this only registers the routes and polls the rule storage. The evaluator
 * (ruler-evaluator.ts) is loaded with the first rule or the first request about rules.
 */

import { handleUnary } from "../../cluster/rpc/call.ts";
import { getCallTenant } from "../../cluster/rpc/call-metadata.ts";
import { RULER } from "../../cluster/rpc/methods.ts";
import { onceSuccessful } from "../../lib/concurrency/once.ts";
import { Unavailable } from "../../model/errors.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { RuleStorage } from "../../ports/rules.ts";
import type { Route } from "../http/route.ts";
import type { HttpSettings } from "../http/services.ts";
import { ruleRoutes } from "../routes/rule-routes.ts";
import type { EvaluatorPorts, RulerContext, RunningRuler } from "./ruler-evaluator.ts";

export interface RulerPorts extends EvaluatorPorts {
  readonly openStorage: () => Promise<RuleStorage>;
  readonly http: HttpSettings;
  /** The value of `ruler.enable_sharding` if that is not set. */
  readonly isShardedByDefault?: boolean;
}

export interface RulerRole {
  readonly routes: readonly Route[];
  readonly handlers: RpcHandlers;
  /** Starts the ruler. Rules are loaded in the background. */
  start(): Promise<void>;
  stop(waitMs: number): Promise<void>;
  /** Loads the evaluator now, as the first request about rules does. */
  load(): Promise<RunningRuler>;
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

/**
 * Creates the ruler's routes and lifecycle. Once started, it polls the rule storage and loads the
 * evaluator when the first rule appears.
 */
export function createRulerRole(context: RulerContext, ports: RulerPorts): RulerRole {
  const { config, clock, logger } = context;
  const { rings } = ports;
  const isSharded =
    config.bool("ruler.enable_sharding") ||
    (ports.isShardedByDefault && !context.isSet("ruler.enable_sharding"));
  const lifecycler = isSharded ? rings.lifecycler("ruler") : undefined;
  const shutdown = new AbortController();
  const { signal } = shutdown;
  let isStarted = false;
  // Whether an earlier poll found no rules, in which case every rule found later is new.
  let wasEmpty = false;
  let instance: RunningRuler | undefined;

  const openStorage = onceSuccessful(ports.openStorage);
  const ensureRunning = onceSuccessful(async () => {
    if (!isStarted) throw new Unavailable("the ruler is not running");
    const { createEvaluator } = await import("./ruler-evaluator.ts");
    const created = await createEvaluator(context, ports, await openStorage(), signal);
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
      ? ruleRoutes(async () => (await ensureRunning()).api, { settings: ports.http, clock })
      : [],
    handlers: handleUnary(
      RULER.rules,
      async (request, call) => instance?.listRules(getCallTenant(call), request) ?? {},
    ),
    load: ensureRunning,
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

/**
 * Whether the storage contains any rules. This only lists the storage and does not read the rules.
 */
export async function hasRules(storage: RuleStorage, signal: AbortSignal): Promise<boolean> {
  if ("files" in storage) return (await storage.files.tenants()).length > 0;
  // Lists objects rather than prefixes: some S3-compatible stores omit a prefix that has only
  // prefixes below it.
  for await (const _ of storage.objects.list("rules/", { signal })) return true;
  return false;
}
