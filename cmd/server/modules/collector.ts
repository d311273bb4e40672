/**
 * Fits `--collect` into the server's startup and shutdown. The collector is the agent, which lies in
 * a higher layer, so the command supplies the function that starts it.
 */
import type { Post } from "../../../core/agent/sender.ts";
import type { Distributor } from "../../../core/ingest/distributor/distributor.ts";
import type { CollectorStatus } from "../../../core/model/collector-status.ts";
import type { Limits } from "../../../core/model/limits.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { toHttpError } from "../../../core/server/http/errors.ts";
import { InflightPushLimiter } from "../../../core/server/http/inflight-push-limiter.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { resolveTenant } from "../../../core/server/http/tenant.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { sourcesRoute } from "../../../core/server/routes/source-routes.ts";
import type { AppSettings } from "../config.ts";
import type { ModuleContext } from "./context.ts";

export interface CollectorDeps {
  /** The limits of the collector's tenant. */
  readonly limits: Limits;
  readonly post: Post;
  readonly logger: Logger;
}

export interface Collector {
  getStatus(): CollectorStatus;
  stop(): Promise<void>;
}

export type StartCollector = (settings: AppSettings, deps: CollectorDeps) => Promise<Collector>;

export function collectorModule(
  context: ModuleContext,
  getDistributor: () => Distributor,
  startCollector: StartCollector,
): Module & { readonly route: Route } {
  const { settings, telemetry } = context;
  const tenant = resolveTenant(settings.loaded.config.text("collect.tenant"), settings.http);
  let collector: Collector | undefined;
  return {
    name: "collector",
    needs: ["distributor"],
    route: sourcesRoute(
      (reader) => (reader === tenant ? collector?.getStatus() : undefined),
      settings.http,
    ),
    start: async () => {
      collector = await startCollector(settings, {
        limits: settings.limits.forTenant(tenant),
        post: createLocalPost(context, getDistributor(), tenant),
        logger: telemetry.logger,
      });
    },
    stop: () => collector?.stop(),
  };
}

/** Pushes without HTTP, under the same limits and memory budget as any other client. */
function createLocalPost(
  { settings: { http }, shared }: ModuleContext,
  distributor: Distributor,
  tenant: Tenant,
): Post {
  const limiter = new InflightPushLimiter({
    maxPushes: http.maxInflightPushes,
    maxBytes: http.maxInflightPushBytes,
    memory: distributor.memory,
    meter: shared.meter,
  });
  async function push(body: Uint8Array): Promise<void> {
    const permit = limiter.acquire(shared.clock, tenant);
    try {
      permit.reserveBody(body.length);
      await distributor.push(tenant, {
        // The decoder takes ownership of its input, and the batch may have to be sent again.
        bytes: new Uint8Array(body),
        contentType: "application/x-protobuf",
        contentEncoding: "",
        hold: permit.reserveBody,
        reserveDecoded: permit.reserveDecoded,
      });
    } finally {
      permit.release();
    }
  }
  return (body) => push(body).then(() => ({ status: 204, text: "" }), toHttpError);
}
