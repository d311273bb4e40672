/** The parts of a process that run queries or hand them on: querier, frontend, scheduler and rules. app.ts starts those that its roles need. */

import type { Role } from "../../../core/config/targets.ts";
import type { QueryMemory } from "../../../core/query/runtime/query-memory.ts";
import { Querier } from "../../../core/query/service.ts";
import { opened, type Part } from "../../../core/service/part.ts";
import { querierSources } from "../../../core/settings/querier-sources.ts";
import type { Buckets } from "../../../core/store/objects/buckets.ts";
import type { LineJournal } from "../../../core/telemetry/journal.ts";
import type { Metrics } from "../../../core/telemetry/metrics.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { openIndex } from "../cluster/index-gateways.ts";
import { follow, sourcesOf } from "../cluster/ingester-calls.ts";
import { sharesRings } from "../cluster/rings.ts";
import type { Deletes } from "../compactor/deletes.ts";
import type { AppSettings } from "../config.ts";
import type { IngesterParts } from "../ingest/ingester.ts";
import { evaluatesHere, openRuler } from "../ruler/ruler.ts";
import { runtime } from "../runtime.ts";
import { fetchBounds } from "../storage/served-store.ts";
import { openFrontend } from "./frontend.ts";
import { openScheduler } from "./query-queue.ts";

interface ReadingNeeds {
  readonly told: { readonly journal: LineJournal; readonly meter: Metrics };
  readonly roles: readonly Role[];
  /** These two are open by the time a part that needs them is. */
  readonly cluster: { readonly it: Cluster };
  readonly deletes: { readonly it: Deletes };
  /** Undefined of a process that is no ingester. */
  readonly memory: IngesterParts | undefined;
  readonly buckets: Buckets;
  readonly forQueries: QueryMemory;
}

export function readingParts(
  settings: AppSettings,
  { told, roles, cluster, deletes, memory, buckets, forQueries }: ReadingNeeds,
) {
  const { clock, search } = runtime;
  const {
    limits,
    loaded: { config },
  } = settings;
  const { journal } = told;
  const isA = (role: Role) => roles.includes(role);
  const querier = opened({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // Whoever answers for the index reads it.
      const index = isA("index-gateway")
        ? buckets.source
        : await openIndex(settings, cluster.it, { buckets, journal, signal });
      const withinMs = config.ms("querier.query_ingesters_within");
      const from = sourcesOf(memory, cluster.it, {
        buckets,
        index,
        withinMs,
        schema: settings.schema,
      });
      return new Querier({
        sources: querierSources(config, from).map(deletes.it.through),
        schema: settings.schema,
        follow: follow(memory, cluster.it),
        limits,
        search,
        clock,
        workers: runtime.workers,
        memory: forQueries,
        fetch: fetchBounds(config),
      });
    },
  });
  const frontend = opened({
    name: "frontend",
    needs: ["ring", "limits", ...(isA("querier") ? ["querier"] : [])],
    open: async () => {
      // A process that has lines in its memory, or knows no others, answers by itself.
      if (isA("querier") && (isA("ingester") || !sharesRings(config))) return undefined;
      const own = isA("querier") ? querier.it : undefined;
      return await openFrontend(settings, cluster.it, { limits, querier: own, ...told });
    },
    close: (it) => it?.close(),
    // Nobody is answered before there is a querier to ask.
    unready: (it) => it?.unready(),
  });
  const scheduler = opened({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: (signal) => openScheduler(config, { limits, signal, ...told }),
  });
  const rules = opened({
    name: "rules",
    needs: ["deletes", evaluatesHere(config) ? "querier" : "ring"],
    open: () => {
      const asks = evaluatesHere(config) ? querier.it : undefined;
      return openRuler(settings, {
        ...told,
        querier: asks,
        deletes: deletes.it.filters,
        rings: cluster.it.rings,
      });
    },
  });
  const ruler: Part = {
    name: "ruler",
    needs: [
      "grpc",
      "limits",
      ...(isA("ingester") ? ["ingester"] : evaluatesHere(config) ? ["store"] : []),
    ],
    start: () => rules.it.start(),
    stop: (waitMs) => rules.it.stop(waitMs),
  };
  return { querier, frontend, scheduler, rules, ruler };
}
