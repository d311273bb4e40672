/** Reads the settings of the HTTP API and its listener. */

import { readCompatibilityRelease } from "../../config/compatibility.ts";
import type { LoadedConfig } from "../../config/load.ts";
import { rolesOf, splitTargets } from "../../config/targets.ts";
import { literalTenant } from "../../model/tenant.ts";
import { DEFAULT_HTTP_SETTINGS, type HttpSettings } from "../http/services.ts";

export type ListenerSettings = HttpSettings & { readonly address: string; readonly port: number };

/**
 * Reads the HTTP settings. Push size limits that are not set explicitly are capped at a fraction of
 * `memoryBytes`, the memory limit of the process.
 */
export function httpSettings(
  { config, target, isSet }: LoadedConfig,
  memoryBytes = Number.POSITIVE_INFINITY,
): ListenerSettings {
  const fitToMemory = (key: string, share: number) =>
    isSet(key) ? config.number(key) : Math.min(config.number(key), Math.floor(memoryBytes * share));
  const maxInflightBytes = fitToMemory("distributor.max_inflight_push_bytes", 1 / 2);
  const isFrontend = rolesOf(splitTargets(target)).includes("query-frontend");
  return {
    ...DEFAULT_HTTP_SETTINGS,
    authEnabled: config.bool("auth_enabled"),
    noAuthTenant: literalTenant(config.text("no_auth_tenant")),
    volumeAtStepEnd: readCompatibilityRelease(config) === "3",
    multiTenantQueries: config.bool("querier.multi_tenant_queries_enabled"),
    pathPrefix: config.text("server.http_path_prefix"),
    maxPushBytes: fitToMemory("distributor.max_recv_msg_size", 1 / 8),
    // Cap this at the in-flight limit. A larger body would be decompressed only to be rejected.
    maxDecompressedPushBytes: Math.min(
      maxInflightBytes,
      fitToMemory("distributor.max_decompressed_size", 1 / 8),
    ),
    maxInflightPushes: config.number("distributor.max_inflight_pushes"),
    maxInflightPushBytes: maxInflightBytes,
    readTimeoutMs: config.ms("server.http_server_read_timeout"),
    maxQueryBodyBytes: config.number("frontend.max_body_size"),
    maxTailDurationMs: config.ms("querier.tail_max_duration"),
    logRequestsAtInfo: config.bool("server.log_request_at_info_level_enabled"),
    compressResponses: config.bool("frontend.compress_responses"),
    alignQueries: isFrontend && config.bool("query_range.align_queries_with_step"),
    slowQueryMs: config.ms("frontend.log_queries_longer_than"),
    strictQueries: config.bool("frontend.strict_queries"),
    address: config.text("server.http_listen_address"),
    port: config.number("server.http_listen_port"),
  };
}
