/**
 * Turns the arguments of `lokits serve` into the settings that the server starts with. It loads and
 * validates the configuration, collects the startup warnings, and opens the object stores.
 */

import { existsSync } from "node:fs";
import type { Config } from "../../core/config/config.ts";
import { type LoadedConfig, type LoadOptions, loadConfig } from "../../core/config/load.ts";
import { getFlushedAfterMs } from "../../core/config/read-only.ts";
import { renderFlagsHelp } from "../../core/config/reference.ts";
import { rolesOf, splitTargets, targetWarnings } from "../../core/config/targets.ts";
import { unsupportedProblems } from "../../core/config/unsupported.ts";
import type { IngesterSettings } from "../../core/ingest/ingester/settings.ts";
import type { Schema } from "../../core/model/schema.ts";
import type { Level } from "../../core/ports/logger.ts";
import type { BlindSpots } from "../../core/query/engine/blind-spots.ts";
import { chooseBudgetBytes } from "../../core/server/roles/memory.ts";
import { httpSettings, type ListenerSettings } from "../../core/server/settings/http-settings.ts";
import { readIngesterSettings } from "../../core/server/settings/ingester-settings.ts";
import { findRingStoreProblem, sharesRings } from "../../core/server/settings/ring-settings.ts";
import {
  findUnreadablePeriods,
  readSchemaConfig,
  suggestTsdbMigration,
} from "../../core/server/settings/schema-config.ts";
import { limitsFrom, TenantLimits } from "../../core/server/settings/tenant-limits.ts";
import { describeUnsupportedPeriod } from "../../core/storage/store/index/unsupported-periods.ts";
import { withKeysInError } from "../platform/error-keys.ts";
import { stderrLogger } from "../platform/logger.ts";
import { memoryLimit } from "../platform/memory.ts";
import { runtime } from "../platform/runtime.ts";
import { readTextFile } from "../platform/text-file.ts";
import { BUILD, formatVersion } from "../platform/version.ts";
import { type ConfiguredStore, openConfigured } from "../stores/store-config.ts";
import { checkMemberPorts } from "./auth/open-ports.ts";
import { forgetStoppedPeers } from "./cluster/peer-marker.ts";
import { linkSplitDirectories } from "./data-directory-migration.ts";
import { isBegunByLokits } from "./directory-marker.ts";
import { type ExistingBucket, examineExistingBucket } from "./existing-bucket.ts";
import { listWebhookWarnings } from "./ruler/chat-defaults.ts";
import { checkRuler } from "./ruler/ruler-check.ts";
import { unreadLocalChunkWarnings } from "./unread-chunks.ts";

/**
 * The validated server settings. They exclude the object stores, which are opened only when the
 * server really starts.
 */
export interface CheckedSettings {
  /** The whole configuration, for the keys that have no field of their own here. */
  readonly loaded: LoadedConfig;
  readonly warnings: readonly string[];
  readonly target: readonly string[];
  /** True when the built-in configuration applies: there is no file, or it has no schema. */
  readonly zeroConfig: boolean;
  /** Whether the data directory of a zero-config server was empty when lokits first used it. */
  readonly isNewFolder: boolean;
  /** Who wrote the bucket. One that a `schema_config` describes counts as that of lokits. */
  readonly bucketOwner: ExistingBucket["owner"];
  /** What a server with `--read-only` cannot see. */
  readonly blindSpots?: BlindSpots;
  /** The data directory (`common.path_prefix`), or "" if none is configured. */
  readonly dataDir: string;
  readonly walDir: string;
  readonly http: ListenerSettings;
  readonly ingester: IngesterSettings;
  readonly schema: Schema;
  readonly limits: TenantLimits;
  /** The interval between reloads of the per-tenant overrides. */
  readonly limitsReloadMs: number;
  readonly logLevel: Level;
  readonly logFormat: "logfmt" | "json";
  /** The configured ring instance ID (`ingester.lifecycler.id`), if any. */
  readonly instanceId: string | undefined;
  /** The time between SIGTERM and shutdown, during which /ready fails. */
  readonly shutdownDelayMs: number;
  /** The grace period for in-flight requests at shutdown. */
  readonly gracefulStopMs: number;
}

/** Settings for a run that starts no server: `-verify-config`, `-list-targets` and `-health`. */
export interface VerifyOnlySettings extends CheckedSettings {
  readonly verifyOnly: true;
}

/** The settings of a server that is about to start, including its opened object stores. */
export interface AppSettings extends CheckedSettings {
  readonly verifyOnly: false;
  readonly storage: ConfiguredStore;
}

/**
 * Loads settings from the arguments of `lokits serve`. Throws ConfigError. A mere check of the
 * configuration calls the store only with `readsStore`.
 */
export async function loadSettings(
  args: readonly string[],
  { readsStore = false } = {},
): Promise<AppSettings | VerifyOnlySettings> {
  handleVersionAndHelp(args);
  const options: LoadOptions = {
    args,
    readFile: readTextFile,
    env: process.env,
    nowMs: Date.now(),
    folder: ".",
    enablesDrilldown: true,
    memoryBudgetBytes: chooseBudgetBytes(memoryLimit()),
    findOwnAddress: async (config) =>
      await (await import("./cluster/own-address.ts")).findOwnAddress(config),
    check: (config, isReadOnly) => [
      ...findLimitProblems(config),
      ...unsupportedProblems(config, { isReadOnly }),
    ],
  };
  let loaded = await loadConfig(options);
  const verifyOnly = loaded.verify || loaded.listTargets || loaded.healthUrl !== undefined;
  const opensDefaultStore = loaded.isDefaultServer && !verifyOnly && loaded.target !== "gateway";
  const linkWarnings =
    opensDefaultStore && loaded.readOnlyFolder === undefined
      ? await linkSplitDirectories(loaded.config)
      : [];
  const isNew =
    loaded.isDefaultServer && (await isBegunByLokits(loaded.config.text("common.path_prefix")));
  const bucket = opensDefaultStore
    ? await examineExistingBucket(loaded.config, {
        isNewFolder: isNew,
        isReadOnly: loaded.readOnlyFolder !== undefined,
      })
    : undefined;
  if (bucket?.periods.length)
    loaded = await loadConfig({
      ...options,
      detectedPeriods: bucket.periods,
      hasForeignBucket: bucket.owner !== "lokits",
    });
  if (loaded.readOnlyFolder !== undefined) loaded = withoutMissingOverrides(loaded);
  const checked = buildCheckedSettings(loaded);
  const warnings = [
    ...checked.warnings,
    ...linkWarnings,
    ...(bucket?.warnings ?? []),
    ...listWebhookWarnings(loaded.config),
    ...(await checkRuler(loaded.config, { isVerifying: loaded.verify })),
    // Neither `-health` nor `--read-only` opens the ports for members.
    ...(loaded.healthUrl === undefined && loaded.readOnlyFolder === undefined
      ? await checkMemberPorts(loaded.config)
      : []),
    ...(!verifyOnly || readsStore ? await unreadLocalChunkWarnings(loaded) : []),
  ];
  const settings = {
    ...checked,
    warnings,
    isNewFolder: isNew,
    bucketOwner: bucket?.owner ?? checked.bucketOwner,
    ...(loaded.readOnlyFolder !== undefined && {
      blindSpots: {
        flushedAfterMs: getFlushedAfterMs(loaded.config),
        notes: bucket?.warnings ?? [],
      },
    }),
  };
  if (loaded.print) process.stderr.write(`${formatConfigHeading()}${await loaded.text("all")}`);
  if (loaded.logReversed) logReversed(await loaded.text("all"));
  if (verifyOnly) return { ...settings, verifyOnly: true };
  if (loaded.readOnlyFolder === undefined) await forgetStoppedPeers(loaded.config);
  await readOverrides(settings);
  return await withOpenedStores(settings);
}

/** Loki's charts name a file that exists only in their pods, and a trial can do without it. */
function withoutMissingOverrides(loaded: LoadedConfig): LoadedConfig {
  const missing = loaded.overrideFiles.filter((file) => !existsSync(file));
  const warnings = missing.map(
    (file) =>
      `read-only: ${file} does not exist, so its per-tenant limits do not apply; name a copy with -runtime-config.file`,
  );
  return {
    ...loaded,
    overrideFiles: loaded.overrideFiles.filter((file) => !missing.includes(file)),
    warnings: [...loaded.warnings, ...warnings],
  };
}

/** Performs the first load of the per-tenant overrides. */
export async function readOverrides({ limits, loaded }: CheckedSettings): Promise<void> {
  const file = loaded.config.text("runtime_config.file");
  const key = file === "" ? "limits_config.per_tenant_override_config" : "runtime_config.file";
  await withKeysInError(key, () => limits.reload());
}

/** Opens the configured object stores and adds them to the settings. */
async function withOpenedStores(settings: CheckedSettings): Promise<AppSettings> {
  return { ...settings, verifyOnly: false, storage: await openConfigured(settings.loaded.config) };
}

/** Returns the schema's stores that are accessed through their S3-compatible API. */
function listS3CompatibleStores(config: Config): readonly string[] {
  const names = config
    .items("schema_config.configs")
    .map((period) => String(period["object_store"]));
  return ["bos", "cos", "alibabacloud"].filter((name) => names.includes(name));
}

/** Converts a loaded configuration to typed settings, without opening any store. */
export function buildCheckedSettings(loaded: LoadedConfig): CheckedSettings {
  const { config } = loaded;
  const id = config.text("ingester.lifecycler.id");

  const target = splitTargets(loaded.target);
  return {
    loaded,
    warnings: listWarnings(loaded, target),
    target,
    zeroConfig: loaded.isDefaultServer,
    // `loadSettings` replaces these two after it has inspected the data directory and the bucket.
    isNewFolder: false,
    bucketOwner: "lokits",
    dataDir: config.text("common.path_prefix"),
    walDir: config.text("ingester.wal.dir"),
    http: httpSettings(loaded, memoryLimit()),
    ingester: readIngesterSettings(config),
    schema: readSchemaConfig(config),
    limits: new TenantLimits(loaded, readTextFile),
    limitsReloadMs: config.ms(
      config.text("runtime_config.file") === ""
        ? "limits_config.per_tenant_override_period"
        : "runtime_config.period",
    ),
    logLevel: config.text("server.log_level") as Level,
    logFormat: config.text("server.log_format") as "logfmt" | "json",
    instanceId: id === "" ? undefined : id,
    shutdownDelayMs: config.ms("shutdown_delay"),
    gracefulStopMs: config.ms("server.graceful_shutdown_timeout"),
  };
}

/** Other processes can use an index file for this long after the compactor has replaced it. */
const MIN_DELETE_DELAY_MS = { cluster: 20 * 60_000, single: 2 * 60_000 };

/** Loki deletes only expired and deleted lines, so a short delay is harmless in its files. */
function checkDeleteDelay(config: Config, target: readonly string[]): string | undefined {
  if (!config.bool("compactor.merge_overlaps") || !rolesOf(target).includes("compactor"))
    return undefined;
  const minMs = MIN_DELETE_DELAY_MS[sharesRings(config) ? "cluster" : "single"];
  if (config.ms("compactor.retention_delete_delay") >= minMs) return undefined;
  return `compactor.retention_delete_delay is below ${minMs / 60_000}m, so queries may miss chunks that were just merged; raise it, or set compactor.merge_overlaps to false`;
}

function listWarnings(loaded: LoadedConfig, target: readonly string[]): string[] {
  const { config } = loaded;
  const warnings = [...loaded.warnings, ...targetWarnings(target)];
  if (target.includes("pattern-ingester") && !config.bool("pattern_ingester.enabled"))
    warnings.push("-target=pattern-ingester has no effect without pattern_ingester.enabled");
  if (loaded.isSet("ingester.lifecycler.ring.kvstore.store")) {
    const problem = findRingStoreProblem(config);
    if (problem !== undefined) warnings.push(problem);
  }
  for (const period of findUnreadablePeriods(config)) {
    // An open-ended period would receive writes, which is an error rather than a warning.
    if (!Number.isFinite(period.endMs)) continue;
    warnings.push(
      `${describeUnsupportedPeriod(period)}; \`lokits compact rebuild\` creates a readable index`,
    );
  }
  const delayAdvice = checkDeleteDelay(config, target);
  if (delayAdvice !== undefined) warnings.push(delayAdvice);
  const migrationAdvice = suggestTsdbMigration(config, runtime.clock.nowMs());
  if (migrationAdvice !== undefined) warnings.push(migrationAdvice);
  for (const name of listS3CompatibleStores(config)) {
    warnings.push(
      `the object store ${name} is accessed through its S3 API; it can also be configured in storage_config.aws`,
    );
  }
  return warnings;
}

/**
 * Validates selectors and times in limits here, because core/config cannot import their parsers.
 */
function findLimitProblems(config: Config): readonly string[] {
  try {
    limitsFrom(config);
    return [];
  } catch (error) {
    return [`invalid limits config: ${error instanceof Error ? error.message : String(error)}`];
  }
}

/** As in Loki, `-version` and `-help` take precedence and other arguments are ignored. */
function handleVersionAndHelp(args: readonly string[]): void {
  const hasFlag = (...names: string[]) => names.some((name) => args.includes(name));
  if (hasFlag("-version", "--version")) {
    console.log(formatVersion());
    process.exit(0);
  }
  if (hasFlag("-help", "--help", "-h")) {
    console.log(renderFlagsHelp());
    process.exit(2);
  }
}

/**
 * Logs the lines in reverse, so that they appear in the right order in a viewer that shows the
 * newest line first.
 */
function logReversed(text: string): void {
  const logger = stderrLogger();
  for (const line of text.trimEnd().split("\n").reverse()) logger.log("info", line);
}

function formatConfigHeading(): string {
  return `---\n# Loki Config\n# (version=${BUILD.version}, branch=${BUILD.branch}, revision=${BUILD.revision})\n`;
}
