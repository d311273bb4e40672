/** Decides whether only the server's own account may read its logs. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { Config } from "../../../core/config/config.ts";
import { hasAuthentication } from "../../../core/config/validate-auth.ts";

/**
 * Collected logs are often private to the server's account. They stay so after a start without
 * `--collect`, for as long as the token exists, unless the configuration says who else may read.
 */
export function isOwnerOnly(config: Config): boolean {
  return (
    (config.list("collect.sources").length > 0 || existsSync(getOwnerTokenPath(config))) &&
    !hasAuthentication(config) &&
    config.text("server.http_tls_config.client_auth_type") !== "RequireAndVerifyClientCert"
  );
}

export function getOwnerTokenPath(config: Config): string {
  return resolve(config.text("common.path_prefix"), "collect", "token");
}
