/** Delete requests for a querier whose compactor is another process: asked of it, or read where it keeps them. */

import type { Config } from "../../../core/config/config.ts";
import { ActiveDeletes } from "../../../core/deletes/active.ts";
import { FilteredSource } from "../../../core/deletes/filtered-source.ts";
import type { Journal } from "../../../core/ports/journal.ts";
import { CompactorClient } from "../../../core/roles/compactor/compactor-client.ts";
import { compactorByHttp, compactorByRpc } from "../../../core/roles/compactor/compactor-ways.ts";
import type { Metrics } from "../../../core/telemetry/metrics.ts";
import { clusterAuth } from "../auth/cluster-auth.ts";
import { grpcDialer } from "../cluster/grpc.ts";
import type { AppSettings } from "../config.ts";
import { runtime } from "../runtime.ts";
import { bucketRequests, type Deletes } from "./deletes.ts";

/** Undefined where nothing is deleted, or the configuration does not say where the compactor is. */
export async function compactorClient(
  config: Config,
  { journal, signal }: { readonly journal: Journal; readonly signal: AbortSignal },
): Promise<CompactorClient | undefined> {
  if (!config.bool("compactor.retention_enabled")) return undefined;
  const way = await wayToCompactor(config, signal);
  return way && new CompactorClient({ way, clock: runtime.clock, search: runtime.search, journal });
}

async function wayToCompactor(config: Config, signal: AbortSignal) {
  const address = config.text("common.compactor_grpc_address");
  const url = config.text("common.compactor_address");
  const { headers } = await clusterAuth(config);
  const fetchAsMember = (request: Request) => {
    for (const [name, value] of Object.entries(headers())) request.headers.set(name, value);
    return fetch(request);
  };
  if (address === "") return url === "" ? undefined : compactorByHttp(url, fetchAsMember);
  const peer = (await grpcDialer(config, "compactor_grpc_client")).connect(address);
  signal.addEventListener("abort", () => peer.close(), { once: true });
  return compactorByRpc(peer);
}

export async function openDeletesElsewhere(
  settings: AppSettings,
  told: { readonly journal: Journal; readonly metrics: Metrics; readonly signal: AbortSignal },
): Promise<Deletes> {
  const { config } = settings.loaded;
  const none = { requests: undefined, routes: [], close: async () => {} };
  if (!config.bool("compactor.retention_enabled")) return { ...none, through: (source) => source };
  const { journal, metrics: meter } = told;
  const compactor = await compactorClient(config, told);
  if (compactor !== undefined) {
    return {
      ...none,
      through: (source) => new FilteredSource(source, compactor),
      generation: (tenants) => compactor.generation(tenants),
    };
  }
  const { clock, search } = runtime;
  const { limits } = settings;
  const requests = await bucketRequests(settings, journal);
  const active = new ActiveDeletes({ requests, limits, clock, journal, meter, search });
  return {
    ...none,
    through: (source) => new FilteredSource(source, active),
    close: () => requests.close(),
  };
}
