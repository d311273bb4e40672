/** What retention has in store for a tenant, and what the store weighs. Nothing here writes, so it needs no lease. */
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Losses, type LossReport } from "./losses.ts";
import type { PassOptions } from "./pass.ts";
import { runRetention } from "./pass.ts";
import type { RetentionSettings } from "./retention.ts";
import { planRules } from "./rules-plan.ts";

export interface Outlook {
  readonly settings: Pick<RetentionSettings, "enabled" | "sizeBytes">;
  /** Changes that keep less of the tenant and wait for `retention_confirm`, a sentence each. */
  waiting(tenant: Tenant): Promise<readonly string[]>;
  /** What a pass would take so much later, and what more once waiting rules are confirmed. */
  preview(tenant: Tenant, aheadMs: number, signal: AbortSignal): Promise<Preview>;
  /** Bytes of the tenant's objects and of all; they may be some minutes old. */
  weigh(tenant: Tenant, signal: AbortSignal): Promise<{ own: number; all: number }>;
}

export interface Preview {
  readonly losses: LossReport;
  readonly withheld: LossReport;
}

/** Streams that a preview names. */
const STREAMS = 20;
/** A listing is good for so many times as long as it took: whoever keeps asking cannot keep a store busy. */
const LISTING_LIFE = 100;
const LISTING_LIFE_MS_MAX = 900_000;

export function outlookOf(given: Omit<PassOptions, "journal" | "meter" | "deletes">): Outlook {
  // A look must not pass for a run in the log or the metrics.
  const options = { ...given, journal: NOOP_LOGGER, meter: NOOP_METER, dryRun: true };
  const { clock, retention } = options;
  const stores = new Set(options.sites.map(({ objects }) => objects));
  const turns = new Semaphore(1);
  let listed = { untilMs: -Infinity, folders: new Map<string, number>() };

  async function list(signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    const startMs = clock.ticksMs();
    if (startMs < listed.untilMs) return listed.folders;
    const folders = new Map<string, number>();
    for (const store of stores) {
      for await (const { key, size } of store.list("", { signal })) {
        const folder = key.slice(0, Math.max(0, key.indexOf("/")));
        folders.set(folder, (folders.get(folder) ?? 0) + size);
      }
    }
    const endMs = clock.ticksMs();
    listed = {
      untilMs: endMs + Math.min(LISTING_LIFE_MS_MAX, LISTING_LIFE * (endMs - startMs)),
      folders,
    };
    return folders;
  }

  return {
    settings: retention,
    async waiting(tenant) {
      const changes = new Set<string>();
      for (const store of stores) {
        const plan = await planRules(new Set([tenant]), retention, { ...options, store });
        for (const change of plan.shrinkages) changes.add(change);
      }
      return [...changes].filter(
        (change) =>
          change.startsWith(`tenant ${tenant}: `) || change.startsWith("retention_size: "),
      );
    },
    async preview(tenant, aheadMs, signal) {
      const run = () => runRetention({ ...options, signal, preview: { tenant, aheadMs } });
      const report = await turns.run(run, signal);
      const [failure] = report?.failures ?? [];
      if (failure !== undefined) {
        throw new Unavailable(`table ${failure.table} cannot be read just now`, {
          cause: failure.error,
        });
      }
      const told = (losses = new Losses()) => losses.report({ streams: STREAMS });
      return { losses: told(report?.losses), withheld: told(report?.withheld) };
    },
    async weigh(tenant, signal) {
      const folders = await turns.run(() => list(signal), signal);
      return {
        own: folders.get(tenant) ?? 0,
        all: [...folders.values()].reduce((a, b) => a + b, 0),
      };
    },
  };
}
