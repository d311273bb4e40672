/**
 * The HTTP client and server keys that several blocks of promtail's configuration share. Each row
 * is [YAML path, type, default, command-line flag].
 */
import { SERVER } from "../../config/blocks/server.ts";
import { type KeyDefinition, under } from "../../config/key-definition.ts";

export const TLS: readonly KeyDefinition[] = [
  ["ca", "string", undefined, ""],
  ["cert", "string", undefined, ""],
  ["key", "secret", undefined, ""],
  ["ca_file", "string", undefined, ""],
  ["cert_file", "string", undefined, ""],
  ["key_file", "string", undefined, ""],
  ["server_name", "string", undefined, ""],
  ["insecure_skip_verify", "bool", undefined, ""],
  ["min_version", "string", undefined, ""],
];

/** Prometheus' HTTP client keys: authentication, TLS and proxy. */
export const HTTP_CLIENT: readonly KeyDefinition[] = [
  ["basic_auth.username", "string", undefined, ""],
  ["basic_auth.username_file", "string", undefined, ""],
  ["basic_auth.password", "secret", undefined, ""],
  ["basic_auth.password_file", "string", undefined, ""],
  ["authorization.type", "string", undefined, ""],
  ["authorization.credentials", "secret", undefined, ""],
  ["authorization.credentials_file", "string", undefined, ""],
  ["oauth2.client_id", "string", undefined, ""],
  ["oauth2.client_secret", "secret", undefined, ""],
  ["oauth2.client_secret_file", "string", undefined, ""],
  ["oauth2.scopes", "strings", undefined, ""],
  ["oauth2.token_url", "string", undefined, ""],
  ["oauth2.endpoint_params", "free", undefined, ""],
  ["oauth2.proxy_url", "string", undefined, ""],
  ...under("oauth2.tls_config", TLS),
  ["bearer_token", "secret", undefined, ""],
  ["bearer_token_file", "string", undefined, ""],
  ...under("tls_config", TLS),
  ["proxy_url", "string", undefined, ""],
  ["no_proxy", "string", undefined, ""],
  ["proxy_from_environment", "bool", undefined, ""],
  ["proxy_connect_header", "free", undefined, ""],
  ["follow_redirects", "bool", undefined, ""],
  ["enable_http2", "bool", undefined, ""],
];

/** Promtail's server keys are Loki's, with another default port and a few additions. */
export function serverKeys(defaultPort: string): readonly KeyDefinition[] {
  return [
    ...SERVER.map((key): KeyDefinition => {
      const [path, type, , flag] = key;
      return path === "http_listen_port" ? [path, type, defaultPort, flag] : key;
    }),
    ["external_url", "string", "", ""],
    ["health_check_target", "bool", "true", ""],
    ["disable", "bool", "false", "server.disable"],
    ["profiling_enabled", "bool", "false", ""],
    ["enable_runtime_reload", "bool", "false", "server.enable-runtime-reload"],
    ["reload", "bool", "false", ""],
  ];
}
