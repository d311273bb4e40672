/**
 * Refuses the values of ignored settings that a server must not start with, because they ask for a
 * protection that it would not give, or because every request would fail.
 */
import type { Config } from "./config.ts";
import { requestsFeature } from "./ignored.ts";
import { KEYS, type Key } from "./keys.ts";

interface Refusal {
  readonly paths: RegExp;
  readonly advice: string;
  /** Narrows the refusal. Without it, every value that asks for the feature is refused. */
  readonly applies?: (path: string, config: Config) => boolean;
  /** The setting concerns only writes and other members, which `--read-only` has none of. */
  readonly isForWriters?: true;
}

const CLIENT_TLS = "tls_(enabled|cert_path|key_path|ca_path|server_name)";

/** The blocks of connections that lokits never makes or accepts, so that they expose nothing. */
const UNUSED_CONNECTIONS =
  /^(analytics|internal_server)\.|\.(instant_metric_results_cache|chunk_cache_config_l2)\./;

const REFUSALS: readonly Refusal[] = [
  {
    paths: /^server\.proxy_protocol_enabled$/,
    advice:
      "turn off the PROXY protocol at the load balancer, and use X-Forwarded-For with server.trusted_proxies",
  },
  {
    paths: /^querier\.per_request_limits_enabled$/,
    advice: "X-Loki-Query-Limits would restrict nothing, so set query limits per tenant",
  },
  {
    paths: /^limits_config\.policy_override_limits$/,
    advice: "the limits of a policy would not be enforced, so set ingestion limits per tenant",
  },
  {
    paths: /^limits_config\.s3_sse_/,
    advice:
      "logs would be stored without this encryption, so set it for the whole store in storage_config.aws.sse",
    isForWriters: true,
  },
  {
    paths: /^compactor\.deletion_mode$/,
    advice: "lines could still be deleted, so move it to limits_config.deletion_mode",
    applies: (path, config) => ["disabled", "filter-only"].includes(config.text(path)),
    isForWriters: true,
  },
  {
    paths: new RegExp(`^frontend_worker\\.query_\\w+_grpc_client\\.${CLIENT_TLS}$`),
    advice: "queriers connect with frontend_worker.grpc_client_config, so set the same value there",
  },
  {
    paths: new RegExp(`^compactor_client\\.${CLIENT_TLS}$`),
    advice: "use common.compactor_grpc_address, with TLS in compactor_grpc_client",
    isForWriters: true,
  },
  {
    paths: new RegExp(`^frontend\\.tail_tls_config\\.${CLIENT_TLS}$`),
    advice: "an https URL in frontend.tail_proxy_url is verified with the system's authorities",
    isForWriters: true,
  },
  {
    paths: /\.tls_(min_version|cipher_suites)$/,
    advice: "this client offers TLS 1.2 and 1.3, so enforce the restriction on the server it calls",
    applies: (path, config) =>
      !UNUSED_CONNECTIONS.test(path) && !/^VersionTLS1[012]$/.test(config.text(path)),
    isForWriters: true,
  },
  {
    paths: /^server\.cluster_validation\.(grpc|http)\.enabled$/,
    advice:
      "requests of other clusters would be served, so keep them out with auth and cluster_auth",
    applies: (path, config) => !config.bool(path.replace(/enabled$/, "soft_validation")),
  },
  {
    paths: /^server\.register_instrumentation$/,
    advice: "/metrics would be served, so close it with an auth block and auth.open_paths",
  },
];

/**
 * Returns an error for each refused value among `keys`. These errors prevent a server from
 * starting, but do not affect commands that only read the storage settings.
 */
export function unsupportedProblems(
  config: Config,
  { keys = KEYS.values(), isReadOnly = false }: { keys?: Iterable<Key>; isReadOnly?: boolean } = {},
): readonly string[] {
  return [...keys].flatMap((key) => {
    const { path, metadata } = key;
    if (metadata.ignored === undefined) return [];
    const value = config.value(path);
    if (value === undefined || !requestsFeature(key, value, config)) return [];
    const refusal = REFUSALS.find(({ paths }) => paths.test(path));
    if (refusal === undefined || (isReadOnly && refusal.isForWriters)) return [];
    if (refusal.applies?.(path, config) === false) return [];
    return [`${path} is not supported and must be removed: ${refusal.advice}`];
  });
}
