/**
 * The `lokits doctor --loki-version` check. It reports settings that are unsafe during a migration,
 * while that Loki release shares the cluster or the bucket with lokits.
 */
import {
  hashesSampleLabels,
  readCompatibilityRelease,
} from "../../../core/config/compatibility.ts";
import type { Config } from "../../../core/config/config.ts";
import { hasClusterSecret } from "../../../core/config/validate-auth.ts";
import { isBolt, type Schema } from "../../../core/model/schema.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import type { CheckedSettings } from "../../server/config.ts";
import { UsageError } from "../../terminal/flags.ts";
import { failure, ok, type Probe, type ProbeResult, warning } from "./probe.ts";

export interface LokiRelease {
  readonly major: number;
  readonly minor: number;
}

const STOP_LOKI_FIRST_FIX = "flush and stop Loki before lokits starts";

/** Parses a version such as `3.5` or `v3.5.8`. Throws UsageError if it is malformed. */
export function parseLokiVersion(text: string): LokiRelease {
  const [, major, minor] = /^v?(\d+)\.(\d+)(\.[\w.-]+)?$/.exec(text) ?? [];
  if (minor === undefined)
    throw new UsageError(`--loki-version is "${text}", want a version such as 3.5.8`);
  return { major: Number(major), minor: Number(minor) };
}

export function lokiProbe(
  { loaded: { config }, schema }: CheckedSettings,
  release: LokiRelease,
): Probe {
  return {
    check: "loki",
    subject: `${release.major}.${release.minor}`,
    fix: STOP_LOKI_FIRST_FIX,
    run: async () => {
      const results = [
        ...checkSharedBucket(config, schema, release),
        ...(sharesRings(config) ? checkSharedCluster(config, schema, release) : []),
      ];
      return results.length === 0 ? [ok("no known incompatibilities")] : results;
    },
  };
}

function isBefore(release: LokiRelease, major: number, minor: number): boolean {
  return release.major < major || (release.major === major && release.minor < minor);
}

function* checkSharedBucket(
  config: Config,
  schema: Schema,
  release: LokiRelease,
): Generator<ProbeResult> {
  if (!isBefore(release, 3, 8))
    yield warning("lokits is not tested with releases after 3.7", "test the migration on a copy");
  if (isBefore(release, 2, 9) && schema.some((period) => period.schema === "v13"))
    yield failure(
      "this release cannot read schema v13",
      "add that period after the migration, or upgrade Loki first",
    );
  const expected = release.major >= 3 ? "3" : "2";
  if (readCompatibilityRelease(config) !== expected)
    yield warning(
      `the defaults are not those of Loki ${expected}, so labels such as service_name and limits may change`,
      `start lokits with -compatibility=${release.major}.${release.minor}`,
    );
}

/**
 * Reports the problems that arise only when Loki and lokits processes are members of the same
 * rings.
 */
export function* checkSharedCluster(
  config: Config,
  schema: Schema,
  release: LokiRelease,
): Generator<ProbeResult> {
  if (isBefore(release, 2, 9))
    yield failure(
      "releases before 2.9 are not supported in one cluster",
      `upgrade Loki, or ${STOP_LOKI_FIRST_FIX}`,
    );
  if (hasClusterSecret(config) && config.text("cluster_auth.mode") !== "accept")
    yield failure(
      "Loki's members cannot use the cluster secret",
      "set cluster_auth.mode: accept until the last Loki has left",
    );
  // Queriers deduplicate samples by a hash, so both programs must compute it in the same way.
  const lokitsHashesLabels = hashesSampleLabels(config) ?? release.major >= 3;
  const lokiHashesLabels = !isBefore(release, 3, 6);
  if (lokitsHashesLabels !== lokiHashesLabels)
    yield failure(
      "this release's queriers count samples twice when they come from ingesters of both programs",
      `start lokits with -compatibility=${release.major}.${release.minor}`,
    );
  if (config.text("query_range.shard_aggregations") !== "")
    yield failure(
      "Loki's frontend requests sketches, which lokits queriers do not support",
      "remove query_range.shard_aggregations before migrating the first querier",
    );
  const hasGateway =
    config.text("storage_config.boltdb_shipper.index_gateway_client.server_address") !== "" ||
    config.text("index_gateway.mode") === "ring";
  if (schema.some(isBolt) && hasGateway)
    yield warning(
      "Loki cannot use lokits' index gateway for boltdb-shipper periods",
      "replace all queriers and rulers before the index gateway",
    );
  if (config.ms("ingester.query_store_max_look_back_period") !== 0)
    yield warning(
      "lokits' queriers read the store themselves and miss chunks that only an ingester's disk has",
      "give all members the same chunk directory, or move to an object store",
    );
}
