/**
 * Applies delete requests for CLI commands that read a bucket without a server. Deleted lines stay
 * in their chunks until the compactor rewrites those, so every reader must filter them out.
 */

import { Config } from "../../../core/config/config.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import { BucketDeleteRequests, byAge } from "../../../core/storage/deletes/bucket-request-store.ts";
import { hideDeletedLines } from "../../../core/storage/deletes/filtered-source.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { runtime } from "../../platform/runtime.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import { openNamedStore } from "../../stores/named-store.ts";
import { readLokiDeleteRequests } from "./loki-deletes.ts";

/** Returns a source of the buckets' logs that omits the lines of lokits' and Loki's delete requests. */
export async function withoutDeletedLines(
  buckets: Buckets,
  config = new Config([]),
): Promise<LogSource> {
  const { clock } = runtime;
  const logger = stderrLogger("warn");
  const stores = new Set(buckets.all.map(({ objects }) => objects));
  const name = config.text("compactor.delete_request_store");
  const isSeparate =
    name !== "" && !buckets.schema?.some(({ objectStore }) => objectStore === name);
  if (isSeparate) stores.add((await openNamedStore(config, name)).objects);
  const requestStores = Array.from(
    stores,
    (objects) => new BucketDeleteRequests({ objects, clock, logger }),
  );
  const listOnlyInLoki = async (tenant?: Tenant) => {
    const location = { loaded: { config }, storage: { stores: buckets.all } };
    const pending = ((await readLokiDeleteRequests(location, [...stores].at(-1)!)) ?? []).filter(
      (request) => request.status === "received" && request.tenant === (tenant ?? request.tenant),
    );
    if (pending.length === 0) return [];
    // Loki's file does not show that an imported request was cancelled or processed since.
    const imported = (await Promise.all(requestStores.map((store) => store.listStates()))).flat();
    return pending.filter(
      (request) =>
        !imported.some(({ tenant, id }) => tenant === request.tenant && id === request.id),
    );
  };
  const list = async (tenant?: Tenant) => {
    const lists = await Promise.all(requestStores.map((store) => store.list(tenant)));
    return [...lists.flat(), ...(await listOnlyInLoki(tenant))].sort(byAge);
  };
  const listUnreadable = () => requestStores.flatMap((store) => store.listUnreadable());
  const deps = { requests: { list, listUnreadable }, limits: COMMAND_LIMITS, meter: NOOP_METER };
  const activeDeletes = new ActiveDeletes({ ...deps, clock, logger });
  return hideDeletedLines(buckets.source, activeDeletes);
}
