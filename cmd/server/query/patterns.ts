/**
 * Sets up the detection of log patterns, the templates that similar lines share, when
 * `pattern_ingester.enabled` is set. Dedicated pattern ingesters detect the patterns if the cluster
 * has any; otherwise the ordinary ingesters do.
 */

import { PatternStore } from "../../../core/analysis/patterns/pattern-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import type { PatternSource } from "../../../core/ports/patterns.ts";
import type { QueryService } from "../../../core/ports/query-service.ts";
import type { Ring } from "../../../core/ports/ring.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { withStoredPatterns } from "../../../core/query/engine/stored-patterns.ts";
import { serveFlush } from "../../../core/server/grpc/compactor/flush-barrier.ts";
import { clusterPatterns } from "../../../core/server/grpc/patterns/cluster-patterns.ts";
import {
  serveIngesterPatterns,
  servePatternIngester,
} from "../../../core/server/grpc/patterns/service.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { chooseBudgetBytes, choosePatternBytes } from "../../../core/server/roles/memory.ts";
import { filtersByTenant } from "../../../core/storage/deletes/filter.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Deletes } from "../compactor/deletes.ts";

/**
 * Owns the local pattern store, and provides the query source, gRPC handlers and server module that
 * suit this process's roles.
 */
export class PatternDetection {
  readonly store: PatternStore;
  readonly #roles: readonly Role[];
  readonly #cluster: () => Cluster;
  readonly #maxLineBytes: number;
  #ring: Ring | undefined;

  constructor(config: Config, roles: readonly Role[], cluster: () => Cluster) {
    const configKey = (key: string) => `pattern_ingester.${key}`;
    const settings = {
      maxClusters: config.number(configKey("max_clusters")),
      maxLineBytes: config.number(configKey("max_allowed_line_length")),
      retainMs: config.ms(configKey("retain_for")),
      maxBytes: choosePatternBytes(config, chooseBudgetBytes(memoryLimit())),
    };
    this.store = new PatternStore(settings, runtime.clock);
    this.#maxLineBytes = settings.maxLineBytes;
    this.#roles = roles;
    this.#cluster = cluster;
  }

  hasPatternIngesters(): boolean {
    const { rings } = this.#cluster();
    this.#ring ??= rings.ring("pattern-ingester");
    return rings.isShared && this.#ring.healthy("write").length > 0;
  }

  /**
   * Returns the source for the patterns HTTP API. The arguments are this process's querier and the
   * source of its query frontend, if it has them.
   */
  createSource(
    querier: QueryService | undefined,
    frontendSource: PatternSource | undefined,
  ): PatternSource {
    const { rings, peers } = this.#cluster();
    if (querier === undefined) return frontendSource ?? this.store;
    const clusterSource = clusterPatterns({
      ingesters: rings.ring("ingester"),
      patternIngesters: rings.ring("pattern-ingester"),
      peers,
      clock: runtime.clock,
    });
    const isAlone = () =>
      !rings.isShared || (rings.history?.isStandalone && !this.hasPatternIngesters());
    const detected: PatternSource = {
      patterns: (...request) => (isAlone() ? this.store : clusterSource).patterns(...request),
    };
    return withStoredPatterns(detected, { querier, maxLineBytes: this.#maxLineBytes });
  }

  /** Returns the gRPC handlers through which other processes use the local pattern store. */
  createHandlers(): RpcHandlers {
    if (this.#roles.includes("ingester")) return serveIngesterPatterns(this.store, runtime.clock);
    if (!this.#roles.includes("pattern-ingester")) return {};
    return {
      ...servePatternIngester(this.store, runtime.clock),
      // Before lines are deleted, a pattern ingester is asked to flush. It has no chunks to write,
      // so it only forgets the affected patterns.
      ...serveFlush(async (requests) => {
        for (const [tenant, filter] of filtersByTenant(requests)) this.store.forget(tenant, filter);
        return true;
      }),
    };
  }

  /**
   * Returns the startup step, which applies delete requests and, on a pattern ingester, joins its
   * ring.
   */
  createModule(deletes: { readonly instance: Deletes }): Module {
    const name = "pattern-ingester";
    const hideDeleted = () => this.store.hideDeleted(deletes.instance.filters);
    if (this.#roles.includes("ingester")) return { name, needs: ["deletes"], start: hideDeleted };
    if (!this.#roles.includes(name)) return { name, needs: [] };
    const lifecycler = () => this.#cluster().rings.lifecycler(name);
    return {
      name,
      needs: ["deletes", "grpc"],
      start: async () => {
        hideDeleted();
        await lifecycler().join();
      },
      stop: () => lifecycler().leave(),
    };
  }
}
