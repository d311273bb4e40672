/**
 * The operator of the storage simulation. Each action is a mistake or a mishap, followed by the
 * recovery that the manual describes. The other faults continue meanwhile.
 */
import type { Tenant } from "../../../core/model/tenant.ts";
import { parseChunkKey } from "../../../core/storage/chunk/keys.ts";
import { MARKS_PREFIX } from "../../../core/storage/compactor/keys.ts";
import { HISTORY_TENANT, runBackup, runMigrate, runRebuild, storeHistory } from "./commands.ts";
import { type Deployment, PASS_INTERVAL_MS, RETENTION_MS } from "./deployment.ts";
import {
  HOUR_MS,
  INDEX_PREFIX,
  LaggingBucket,
  MINUTE_MS,
  NO_FAULTS,
  type SimEnvironment,
} from "./environment.ts";

/** What an action tells the run about the lines to expect. */
export interface Ledger {
  /** Queries may lack lines from now until the final audit. */
  allowIncompleteResults(): void;
  /** Returns the lines that the bucket's index leads to. */
  readStoredLines(): Promise<ReadonlySet<string>>;
  /** Expects only `lines`, and the delete requests of `objects`, which are about to be restored. */
  rewind(
    lines: ReadonlySet<string>,
    objects: ReadonlyMap<string, Uint8Array>,
    options: { isConsistent: boolean },
  ): void;
  /** Adds pushes, queries and a pass over this time, and resolves at its end. */
  keepBusy(durationMs: number, options?: { pushes: boolean }): Promise<void>;
  /** Resolves when the last of the run's own pushes has been sent. */
  outlastPushes(): Promise<void>;
  /** No delete request is made from now on. */
  endDeletes(): void;
  /** Returns a check that objects have no line of the requests that are stored now. */
  expectDeleted(): (objects: ReadonlyMap<string, Uint8Array>) => void;
  readonly tenants: readonly Tenant[];
  report(invariant: "no recovery" | "filled disk", detail: string): void;
}

export interface Operator {
  readonly env: SimEnvironment;
  readonly deployment: Deployment;
  readonly ledger: Ledger;
}

const SIX_MINUTES_MS = 6 * MINUTE_MS;
const HISTORY_PREFIX = `${HISTORY_TENANT}/`;

export const OPERATOR_ACTIONS = {
  async backup(operator) {
    const { env, deployment, ledger } = operator;
    const lines = await ledger.readStoredLines();
    env.clock.after(env.random.int(0, 20_000), () => deployment.compact());
    const objects = await runBackup(deployment.openCommand("backup", { delayChance: 0.5 }));
    await stop(operator);
    ledger.rewind(lines, objects, { isConsistent: true });
    await restore(operator, objects);
    deployment.start();
  },

  /** The servers move to a store that was migrated while they ran and compacted. */
  async migrate(operator) {
    const { env, deployment, ledger } = operator;
    const checkDeleted = ledger.expectDeleted();
    await env.clock.sleep(MINUTE_MS);
    const lines = await ledger.readStoredLines();
    const target = new LaggingBucket(env);
    env.clock.after(env.random.int(0, 40_000), () => deployment.compact());
    await runMigrate(
      deployment.openCommand("migrate", { delayChance: 0.5 }),
      deployment.openCommand("target", {}, target),
    );
    checkDeleted(target.objects);
    await stop(operator);
    ledger.rewind(lines, target.objects, { isConsistent: true });
    await restore(operator, target.objects);
    deployment.start();
  },

  /** Copies folder after folder, in less time than the deletion delay. */
  async "plain copy"(operator) {
    const { env, deployment, ledger } = operator;
    const lines = await ledger.readStoredLines();
    env.clock.after(env.random.int(0, MINUTE_MS), () => deployment.compact());
    const objects = new Map<string, Uint8Array>();
    const { folders } = env.bucket.folders("");
    for (const folder of env.random.chance(0.5) ? folders : folders.toReversed()) {
      for (const [key, bytes] of env.bucket.objects)
        if (key.startsWith(`${folder}/`)) objects.set(key, bytes);
      await env.clock.sleep(env.random.int(0, 25_000));
    }
    await stop(operator);
    ledger.rewind(lines, objects, { isConsistent: false });
    await restore(operator, objects);
    await rebuildAndStart(operator, { replace: true });
  },

  /** Some or all index files vanish, and sometimes a part of them returns later. */
  async "lost index"(operator) {
    const { env, deployment, ledger } = operator;
    const { bucket, random } = env;
    await deployment.compactReliably();
    ledger.allowIncompleteResults();
    const share = random.pick([0.5, 1]);
    const lost = [...bucket.objects].filter(
      ([key]) => key.startsWith(INDEX_PREFIX) && random.chance(share),
    );
    for (const [key] of lost) bucket.delete(key);
    await outlastDeleteDelay(operator);
    await stop(operator);
    const returned = random.chance(0.5) ? lost.filter(() => random.chance(0.5)) : [];
    for (const [key, bytes] of returned) bucket.put(key, bytes);
    await env.clock.sleep(MINUTE_MS);
    await rebuildAndStart(operator, { replace: returned.length > 0 });
  },

  async "wrong prefix"(operator) {
    const { env, deployment } = operator;
    await deployment.compactReliably();
    await stop(operator);
    await env.clock.sleep(deployment.deleteDelayMs);
    await deployment.compactReliably("tsdb/");
    deployment.start();
  },

  /** A default server has kept everything, and is started with `--retention 6m`. */
  async "first retention"(operator) {
    const { deployment } = operator;
    await deployment.compactReliably();
    await restartWith(operator, { periodMs: SIX_MINUTES_MS, confirmed: false });
    await deployment.compactReliably();
    await outlastDeleteDelay(operator);
    await restartWith(operator, { periodMs: RETENTION_MS, confirmed: true });
  },

  /** A wrong period is confirmed, and corrected within the deletion delay. */
  async "shorter retention"(operator) {
    const { env, deployment, ledger } = operator;
    ledger.allowIncompleteResults();
    await restartWith(operator, {
      periodMs: env.random.pick([SIX_MINUTES_MS, 24 * HOUR_MS]),
      confirmed: true,
    });
    env.clock.after(10_000, () => deployment.compact());
    await env.clock.sleep(env.random.int(10_000, deployment.deleteDelayMs));
    await restartWith(operator, { periodMs: RETENTION_MS, confirmed: false });
  },

  /** The disk fills up shortly before much of its content expires. */
  async "full disk"({ env, deployment, ledger }) {
    const { bucket, clock } = env;
    const index = await storeHistory(
      deployment.openCommand("import"),
      clock.nowMs() - RETENTION_MS + 3 * MINUTE_MS,
    );
    await index();
    // A negative balance stands for other files, which take what the last lease terms free.
    bucket.disk = { prefix: "", totalBytes: bucket.usedBytes("") - 4096 };
    for (let passes = 0; bucket.usedBytes(HISTORY_PREFIX) > 0; passes++) {
      // At the highest fault rates, hardly any pass gets as far as the sweep.
      if (passes === 4) env.faults = NO_FAULTS;
      if (passes === 20) {
        ledger.report("no recovery", "retention did not free the full disk");
        break;
      }
      await clock.sleep(PASS_INTERVAL_MS);
      void deployment.compact();
    }
    bucket.disk = undefined;
  },

  /** Unmerged days take most of a disk. Only they count, so that only rewriting can fill it. */
  async "tight disk"({ env, deployment, ledger }) {
    const { bucket, clock } = env;
    const index = await storeHistory(
      deployment.openCommand("import"),
      clock.nowMs() - 36 * HOUR_MS,
    );
    bucket.disk = { prefix: HISTORY_PREFIX, totalBytes: bucket.usedBytes(HISTORY_PREFIX) / 0.6 };
    await index();
    for (let passes = 0; passes < 3; passes++) {
      await deployment.compactReliably();
      const { free, total } = (await bucket.measureDisk())!;
      if (free < total / 10) ledger.report("filled disk", `${free} of ${total} bytes are free`);
      await clock.sleep(2 * MINUTE_MS);
    }
    bucket.disk = undefined;
  },

  /** The store refuses to read or to delete one object, until its permissions are repaired. */
  async "bad object"(operator) {
    const { env } = operator;
    const keys = [...env.bucket.objects.keys()].filter(
      (key) => parseChunkKey(key) || key.startsWith(INDEX_PREFIX) || key.startsWith(MARKS_PREFIX),
    );
    if (keys.length === 0) return;
    env.refusedRequest = `${env.random.pick(["GET", "DELETE"])} ${env.random.pick(keys)}`;
    void operator.deployment.compact();
    await outlastDeleteDelay(operator);
    env.refusedRequest = undefined;
  },
} satisfies Record<string, (operator: Operator) => Promise<void>>;

/** Stops every process, and waits for requests in flight and for lagging listings. */
export async function stop({ env, deployment }: Operator): Promise<void> {
  deployment.stop();
  await env.clock.sleep(MINUTE_MS);
}

export async function restartWith(
  operator: Operator,
  retention: Deployment["retention"],
): Promise<void> {
  await stop(operator);
  operator.deployment.retention = retention;
  operator.deployment.start();
}

async function restore(
  { env, deployment }: Operator,
  objects: ReadonlyMap<string, Uint8Array>,
): Promise<void> {
  deployment.eraseDisks();
  for (const key of [...env.bucket.objects.keys()]) env.bucket.delete(key);
  // In this order, a delete request is stored before its receipt.
  for (const key of [...objects.keys()].sort().reverse()) env.bucket.put(key, objects.get(key)!);
  await env.clock.sleep(MINUTE_MS);
}

export async function rebuildAndStart(
  { env, deployment }: Operator,
  options: { replace: boolean },
): Promise<void> {
  await runRebuild(deployment.openCommand("rebuild"), options);
  await env.clock.sleep(MINUTE_MS);
  deployment.start();
}

async function outlastDeleteDelay({ env, deployment }: Operator): Promise<void> {
  await env.clock.sleep(deployment.deleteDelayMs + MINUTE_MS);
  void deployment.compact();
  await env.clock.sleep(2 * MINUTE_MS);
}
