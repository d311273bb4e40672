/**
 * The services and settings that the HTTP API is built from. Many services are optional: a route is
 * registered only if the process provides the service behind it.
 */

import type { Distributor } from "../../ingest/distributor/distributor.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { WalLoss } from "../../model/wal-loss.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { upgrade } from "../../ports/http-server.ts";
import type { Level, Logger } from "../../ports/logger.ts";
import type { PatternSource } from "../../ports/patterns.ts";
import type { Profiler } from "../../ports/profiler.ts";
import type { QueryService } from "../../ports/query-service.ts";
import type { Tracer } from "../../ports/tracer.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import type { AuthMiddleware } from "./auth-middleware.ts";
import type { ListTenants } from "./tenant.ts";

export type Upgrade = typeof upgrade;

export interface Services {
  readonly distributor?: Distributor | undefined;
  readonly query?: QueryService | undefined;
  /** Enables queries of all tenants. */
  readonly listTenants?: ListTenants | undefined;
  /** The memory of query results is charged to this holder until their clients have read them. */
  readonly responseMemory: MemoryHolder;
  readonly ingester?: IngesterAdmin | undefined;
  /**
   * The rings, keyed by the path of their status page, such as `/ring`. For an unused ring, the
   * value is the explanation to display.
   */
  readonly rings?: Readonly<Record<string, RingView | string>>;
  readonly admin: Admin;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Upgrades a request to a WebSocket. If undefined, the tail routes are not registered. */
  readonly upgrade?: Upgrade;
  /** The auth middleware. Without it, every request is allowed. */
  readonly authMiddleware?: AuthMiddleware;
  readonly tracer?: Tracer | undefined;
  /** Enables the `/debug` routes. */
  readonly profiler?: Profiler;
  /** The command line, with secrets masked. */
  readonly commandLine?: readonly string[];
  /** Enables the routes that show a tenant its limits. */
  readonly limitsPage?: LimitsPage;
  /** Undefined when pattern detection is disabled. */
  readonly patterns?: PatternSource | undefined;
  /** The features that depend on the ruler's configuration. */
  readonly rulerFeatures?: readonly Feature[];
  /** Set on a read-only server, which may lack the lines that are younger than this. */
  readonly flushedAfterMs?: number | undefined;
  /** The web UI. Without it, `/` is 404, as in Loki. */
  readonly page?: UiSource;
}

/** The files and settings of the web UI. */
export interface UiSource {
  /** Returns undefined for an unknown file. */
  file(name: string): Promise<string | undefined>;
  /** `page.queries`: saved queries that all users see. */
  readonly queries?: readonly SavedQuery[];
  /** `page.links`: URL templates for the values of fields. */
  readonly links?: readonly { name: string; field: string; url: string }[];
  /** `page.grafana_url`: the Grafana instance that the UI links to. */
  readonly grafanaUrl?: string;
  /**
   * `page.ask_above`: the UI asks for confirmation before running a query that would read more
   * bytes than this.
   */
  readonly askAboveBytes?: number;
}

/** An optional feature and the setting that enables it. */
export interface Feature {
  readonly name: string;
  readonly on: boolean;
  readonly setting: string;
}

export interface SavedQuery {
  readonly name: string;
  readonly query: string;
}

/** A tenant's limits as keys of `limits_config`, with secrets masked. */
export interface LimitsPage {
  getAll(tenant: Tenant): Readonly<Record<string, unknown>>;
  /** Returns the subset that is published to Logs Drilldown. */
  getPublished(tenant: Tenant): Readonly<Record<string, unknown>>;
}

/** The process status and controls behind the admin routes. */
export interface Admin {
  /** Reports readiness, with Loki's message if the process is not ready. */
  ready(): Readiness;
  /** The configuration as YAML: all of it, what differs from the defaults, or the defaults. Secrets are masked. */
  config(mode: "all" | "diff" | "defaults"): Promise<string>;
  /** Returns the state of each module of the target. */
  services(): readonly ServiceState[];
  logLevel(): Level;
  setLogLevel(level: Level): void;
  readonly build: BuildInfo;
}

export interface Readiness {
  readonly ok: boolean;
  /** Either "ready" or the reason for not being ready, without a trailing newline. */
  readonly text: string;
}

export interface ServiceState {
  readonly name: string;
  readonly state: "New" | "Starting" | "Running" | "Stopping" | "Terminated" | "Failed";
}

export interface BuildInfo {
  readonly version: string;
  readonly revision: string;
  readonly branch: string;
  readonly buildUser: string;
  readonly buildDate: string;
  readonly goVersion: string;
}

export interface IngesterAdmin {
  /**
   * Flushes all in-memory chunks. If that takes too long, it continues in the background and
   * returns its progress: `stored` of the `due` streams are flushed.
   */
  flush(): Promise<{ readonly stored: number; readonly due: number } | "done">;
  /**
   * Stops ingestion, and optionally flushes and leaves the ring. Returns false if it is already
   * stopping.
   */
  shutdown(options: ShutdownOptions): Promise<boolean>;
  /** Accepts a store that is not the recorded one. Absent where none is recorded. */
  readonly confirmStore?: () => Promise<void>;
  /** Rejects while the store is not the recorded one. */
  readonly verifyStore?: () => Promise<void>;
  /** Accepts what a damaged WAL has lost, and returns it. Absent where there is no WAL. */
  readonly acceptLoss?: () => Promise<WalLoss | undefined>;
  /** The marker that makes the next stop flush; undefined when no path for it is configured. */
  readonly shutdownMarker?: ShutdownMarker;
}

export interface ShutdownOptions {
  readonly flush: boolean;
  readonly deleteRingTokens: boolean;
  /** Whether the process exits afterwards. */
  readonly terminate: boolean;
}

export interface ShutdownMarker {
  isSet(): Promise<boolean>;
  set(): Promise<void>;
  clear(): Promise<void>;
}

export interface RingView {
  members(): readonly RingMember[];
  /** Removes a member that will not come back. */
  forget?(id: string): Promise<void>;
  collectFacts?(): Promise<readonly MemberFacts[]>;
}

/** What a member must have in common with the others. */
export interface MemberFacts {
  readonly address: string;
  readonly facts: readonly { readonly name: string; readonly value: string }[];
  readonly error?: string;
  readonly isDown?: boolean;
}

export interface RingMember {
  readonly id: string;
  /** PENDING, JOINING, ACTIVE, LEAVING or UNHEALTHY. */
  readonly state: string;
  readonly address: string;
  readonly zone: string;
  readonly registeredMs: number;
  readonly heartbeatMs: number;
  readonly tokens: readonly number[];
}

export interface HttpSettings {
  readonly authEnabled: boolean;
  /** The tenant of every request when `authEnabled` is false. Defaults to `fake`. */
  readonly noAuthTenant?: Tenant;
  /** Whether `index/volume_range` has its points at the ends of steps, as in Loki 3.x. */
  readonly volumeAtStepEnd?: boolean;
  /** `querier.multi_tenant_queries_enabled`: `a|b` in the header queries several tenants. */
  readonly multiTenantQueries: boolean;
  /** `server.http_path_prefix`. */
  readonly pathPrefix: string;
  /** The size limits of a push body, before and after decompression. */
  readonly maxPushBytes: number;
  readonly maxDecompressedPushBytes: number;
  /** Limits on the number and body bytes of in-flight pushes (not in Loki). */
  readonly maxInflightPushes: number;
  readonly maxInflightPushBytes: number;
  /** `server.http_server_read_timeout`: the timeout for reading a body. 0 disables it. */
  readonly readTimeoutMs: number;
  /** `frontend.max_body_size`. */
  readonly maxQueryBodyBytes: number;
  readonly maxTailDurationMs: number;
  /** `server.log_request_at_info_level_enabled`. */
  readonly logRequestsAtInfo: boolean;
  /** `frontend.compress_responses`. */
  readonly compressResponses: boolean;
  /** `query_range.align_queries_with_step`, where this process is a frontend. */
  readonly alignQueries: boolean;
  /** `frontend.log_queries_longer_than`: 0 logs none, and a negative value logs all. */
  readonly slowQueryMs: number;
  /** `frontend.strict_queries`. */
  readonly strictQueries: boolean;
}

export const DEFAULT_HTTP_SETTINGS: HttpSettings = {
  authEnabled: true,
  multiTenantQueries: false,
  pathPrefix: "",
  maxPushBytes: 100 * 1024 * 1024,
  maxDecompressedPushBytes: 256 * 1024 * 1024,
  maxInflightPushes: 10_000,
  maxInflightPushBytes: 512 * 1024 * 1024,
  readTimeoutMs: 30_000,
  maxQueryBodyBytes: 10 * 1024 * 1024,
  maxTailDurationMs: 3_600_000,
  logRequestsAtInfo: false,
  compressResponses: false,
  alignQueries: false,
  slowQueryMs: 0,
  strictQueries: true,
};
