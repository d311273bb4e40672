/**
 * Faults of what lies outside a process. The store, data directory, configuration, overrides and
 * clock can each be absent, empty, older or someone else's for a while, and then come back. Results
 * may be incomplete without a warning only where the manual says that the fault cannot be detected.
 */
import { DAY_MS } from "../../../core/model/schema.ts";
import { literalTenant } from "../../../core/model/tenant.ts";
import { StoreIdentity } from "../../../core/storage/store/identity.ts";
import { hasMissingChunks, runMigrate, storeHistory } from "./commands.ts";
import { PASS_INTERVAL_MS, RETENTION_MS, RIGHT_INDEX, type Server } from "./deployment.ts";
import { HOUR_MS, LaggingBucket, MINUTE_MS, NO_FAULTS } from "./environment.ts";
import { type Operator, rebuildAndStart, restartWith, stop } from "./operator.ts";

const FAULTS = ["absent", "empty", "older", "someone else's"] as const;
type Fault = (typeof FAULTS)[number];

/** Within this time, ingesters flush a line and index it. */
const FLUSH_MS = 16 * MINUTE_MS;
/** For this long, they name a flushed chunk to queriers. */
const HANDOVER_MS = 21 * MINUTE_MS;

const SUBJECTS = {
  async store(operator, fault) {
    const { env, deployment, ledger } = operator;
    // A request that is made meanwhile goes to the wrong store.
    ledger.endDeletes();
    await env.clock.sleep(MINUTE_MS);
    const other = new LaggingBucket(env);
    const context = deployment.openCommand("other", {}, other);
    if (fault === "someone else's") {
      await new StoreIdentity(context.objects, env.random).findOrCreate();
      await (await storeHistory(context, env.clock.nowMs() - HOUR_MS))();
    }
    if (fault === "older") {
      for (const [key, bytes] of env.bucket.objects) other.put(key, bytes);
      await ledger.keepBusy(PASS_INTERVAL_MS);
      ledger.allowIncompleteResults();
    }
    // Only a process with an ingester knows its store.
    if (fault !== "absent" && deployment.servers.length > 1) ledger.allowIncompleteResults();
    const mayBeLive = fault === "absent" || (fault !== "older" && deployment.servers.length === 1);
    const mount = async (bucket: LaggingBucket | undefined) => {
      const isLive = mayBeLive && env.random.chance(0.5);
      if (!isLive) await stop(operator);
      env.trace?.("OPERATOR swaps the store");
      env.mounted = bucket;
      if (!isLive) deployment.start();
    };
    await mount(fault === "absent" ? undefined : other);
    await ledger.keepBusy(FLUSH_MS);
    if (fault !== "older") return await mount(env.bucket);
    await stop(operator);
    env.mounted = env.bucket;
    await runMigrate(context, deployment.openCommand("migrate"));
    await env.clock.sleep(HANDOVER_MS);
    deployment.start();
  },

  async "data directory"(operator, fault) {
    const { env, deployment, ledger } = operator;
    const ingesters = deployment.withRole("ingester");
    const server = env.random.pick(ingesters);
    const snapshot = server.disk.snapshot();
    await ledger.keepBusy(PASS_INTERVAL_MS);
    await stop(operator);
    const own = getDirectory(server);
    // Without replicas, nothing shows what the directory should hold.
    if (fault === "older" || (fault !== "absent" && ingesters.length < 3))
      ledger.allowIncompleteResults();
    if (fault === "absent") server.isDisabled = true;
    else if (fault === "older") server.disk = snapshot;
    else deployment.eraseDisks([server]);
    const peer = ingesters.find((other) => other !== server);
    if (fault === "someone else's" && peer !== undefined) server.disk = peer.disk.snapshot();
    deployment.start();
    await ledger.keepBusy(PASS_INTERVAL_MS);
    // What the wrong directory has received is flushed before the right one returns.
    await ledger.outlastPushes();
    env.faults = NO_FAULTS;
    await env.clock.sleep(FLUSH_MS);
    await stop(operator);
    Object.assign(server, own, { isDisabled: false });
    deployment.start();
  },

  /** Without its file a server has no retention. Another file has another index. */
  async configuration(operator, fault) {
    const { env, deployment, ledger } = operator;
    if (fault === "absent" || fault === "empty") {
      await restartWith(
        operator,
        fault === "absent" ? undefined : { periodMs: 0, confirmed: false },
      );
      await ledger.keepBusy(FLUSH_MS);
      return await restartWith(operator, { periodMs: RETENTION_MS, confirmed: true });
    }
    const ingesters = deployment.withRole("ingester");
    const server = env.random.pick(ingesters);
    await stop(operator);
    if (ingesters.length < 3) ledger.allowIncompleteResults();
    server.index =
      fault === "older"
        ? {
            ...RIGHT_INDEX,
            schema: RIGHT_INDEX.schema.map((period) => ({ ...period, indexPrefix: "old_" })),
          }
        : { ...RIGHT_INDEX, indexPrefix: "tsdb/" };
    deployment.start();
    await ledger.keepBusy(FLUSH_MS);
    await ledger.keepBusy(HANDOVER_MS, { pushes: false });
    await stop(operator);
    server.index = RIGHT_INDEX;
    // As the manual says, `--replace` is for a wrong compactor that has left chunks missing.
    const replace =
      server.roles.includes("compactor") &&
      (await hasMissingChunks(deployment.openCommand("verify")));
    await rebuildAndStart(operator, { replace });
  },

  /** The tenants owe their period to overrides, and `retention_confirm` has stayed in the file. */
  async overrides(operator, fault) {
    const { env, deployment, ledger } = operator;
    const load = (tenants: typeof ledger.tenants, periodMs: number) => {
      deployment.overrides.clear();
      for (const tenant of tenants) deployment.overrides.set(tenant, periodMs);
    };
    load(ledger.tenants, RETENTION_MS);
    await restartWith(operator, { periodMs: 6 * MINUTE_MS, confirmed: true });
    await deployment.compactReliably();
    if (fault === "older") load(ledger.tenants, 24 * HOUR_MS);
    else load(fault === "someone else's" ? [literalTenant("carol")] : [], RETENTION_MS);
    // A running server keeps the overrides of a file that has vanished.
    if (fault === "absent" || env.random.chance(0.5))
      await restartWith(operator, deployment.retention);
    await ledger.keepBusy(PASS_INTERVAL_MS);
    await ledger.keepBusy(deployment.deleteDelayMs + PASS_INTERVAL_MS, { pushes: false });
    load(ledger.tenants, RETENTION_MS);
  },

  /** A machine without a clock resumes at its last shutdown, and one with an empty clock in 2000. */
  async clock(operator, fault) {
    const { env, deployment, ledger } = operator;
    const skewMs = {
      absent: -10 * DAY_MS,
      empty: Date.UTC(2000, 0) - env.clock.nowMs(),
      older: -HOUR_MS,
      "someone else's": 365 * DAY_MS,
    }[fault];
    const only = env.random.pick([undefined, env.random.pick(deployment.servers).name]);
    await deployment.compactReliably();
    for (const errorMs of [skewMs, 0]) {
      const isLive = env.random.chance(0.5);
      if (!isLive) await stop(operator);
      env.trace?.(`OPERATOR sets the error of ${only ?? "every"} clock to ${errorMs} ms`);
      deployment.setClocks((name) => ((only ?? name) === name ? errorMs : 0));
      if (!isLive) deployment.start();
      await ledger.keepBusy(errorMs === 0 ? PASS_INTERVAL_MS : deployment.deleteDelayMs + FLUSH_MS);
    }
  },
} satisfies Record<string, (operator: Operator, fault: Fault) => Promise<void>>;

export const SURROUNDING_FAULTS = Object.fromEntries(
  Object.entries(SUBJECTS).flatMap(([subject, apply]) =>
    FAULTS.map((fault) => [`${fault} ${subject}`, (operator: Operator) => apply(operator, fault)]),
  ),
) as Record<`${Fault} ${keyof typeof SUBJECTS}`, (operator: Operator) => Promise<void>>;

function getDirectory({ disk, indexCopies, cacheFolder, walWrittenMs }: Server) {
  return { disk, indexCopies, cacheFolder, walWrittenMs };
}
