/** The ruler and the query frontend of a simulated server, built by the production factories. */

import { utf8 } from "../../../lib/bytes/text.ts";
import { Bug } from "../../../model/errors.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { QueryService } from "../../../ports/query-service.ts";
import type { RpcDialer, RpcHandlers } from "../../../ports/rpc.ts";
import type { RuleFiles } from "../../../ports/rules.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { serveHttpOverGrpc } from "../../grpc/http-service.ts";
import { type Admin, DEFAULT_HTTP_SETTINGS } from "../../http/services.ts";
import { createHttpApp } from "../../routes/app.ts";
import { Metrics } from "../../telemetry/metrics.ts";
import { createFrontendRole } from "../frontend.ts";
import { openFrontendQueue, startQuerierWorker } from "../query-queue.ts";
import { createRulerRole, type RulerPorts } from "../ruler.ts";
import type { SimServer } from "./sim-server.ts";

export interface SimRules extends Pick<RulerPorts, "post" | "getOffsetMs"> {
  readonly ruleFile: string;
}

interface QueryRolePorts extends SimRules {
  readonly dialer: RpcDialer;
  readonly signal: AbortSignal;
}

export interface QueryRoles {
  readonly frontend: QueryService | undefined;
  readonly handlers: RpcHandlers;
  start(): Promise<void>;
  stop(): Promise<void>;
}

const HTTP = { ...DEFAULT_HTTP_SETTINGS, authEnabled: false };
const UNUSED_ADMIN: Admin = {
  ready: unused,
  config: unused,
  services: unused,
  logLevel: unused,
  setLogLevel: unused,
  build: { version: "", revision: "", branch: "", buildUser: "", buildDate: "", goVersion: "" },
};

/** The server must have a querier. As in production, it gets no frontend if it is an ingester too. */
export async function openQueryRoles(
  server: SimServer,
  ports: QueryRolePorts,
): Promise<QueryRoles> {
  const { context, querier } = server;
  const { config, clock, limits, codecs, logger, memory } = context;
  const network = {
    rings: server.cluster.rings,
    signal: ports.signal,
    resolver: { addresses: async (host: string) => [host], services: unused },
    openDialer: async () => ports.dialer,
  };
  const services = {
    clock,
    limits,
    codecs,
    logger,
    admin: UNUSED_ADMIN,
    metrics: new Metrics(),
    responseMemory: memory.holder("queries"),
  };
  const serve = (query: QueryService) => {
    const app = createHttpApp({ ...services, query }, HTTP);
    return (request: Request) => app.fetch(request);
  };
  const frontend = server.ingester
    ? undefined
    : createFrontendRole(context, {
        queue: await openFrontendQueue(context, {
          ...network,
          getOwnAddress: unused,
          fetch: unused,
          memberHeaders: unused,
        }),
        querier,
        generation: undefined,
        openCache: unused,
        createTailProxy: unused,
      });
  const ruler = createRulerRole(context, {
    ...ports,
    ...network,
    http: HTTP,
    querier: config.text("ruler.evaluation.mode") === "local" ? querier : undefined,
    deletes: undefined,
    overridesOf: () => undefined,
    withOverrides: unused,
    openStorage: async () => ({ files: createRuleFiles(ports.ruleFile), isWritable: false }),
    // Every ruler evaluates every rule, so each has its own saved alerts.
    objects: new MemoryObjectStore(),
    openFolder: () => new MemoryObjectStore(),
  });
  return {
    frontend: frontend?.service,
    handlers: {
      ...ruler.handlers,
      ...(frontend && { ...frontend.handlers, ...serveHttpOverGrpc(serve(frontend.service)) }),
    },
    async start() {
      if (frontend !== undefined)
        await startQuerierWorker(context, {
          ...network,
          handleRequest: serve(querier!),
          generation: undefined,
          hostname: context.instanceName,
        });
      await ruler.start();
    },
    stop: () => ruler.stop(1000),
  };
}

function createRuleFiles(text: string): RuleFiles {
  return {
    getPath: (tenant, name) => `${tenant}/${name}`,
    tenants: async () => [SINGLE_TENANT],
    names: async () => ["rules.yaml"],
    read: async () => utf8(text),
    write: unused,
    remove: unused,
  };
}

function unused(): never {
  throw new Bug("the simulation's settings do not use this port");
}
