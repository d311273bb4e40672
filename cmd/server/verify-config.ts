/** The checks of `-verify-config` beside the configuration itself: files, folders and stores that a start needs. */

import { readFile } from "node:fs/promises";
import { assertTls } from "../../adapters/runtime/bun/tls-proxy.ts";
import type { Config } from "../../core/config/config.ts";
import type { Role } from "../../core/config/targets.ts";
import { enabledListeners, type ListenerBlock } from "../../core/config/tls.ts";
import { hasAuthentication } from "../../core/config/validate-auth.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { findRingBackend } from "../../core/server/settings/ring-settings.ts";
import { withKeysInError } from "../platform/error-keys.ts";
import { runtime } from "../platform/runtime.ts";
import { openNamed } from "../stores/named-store.ts";
import { openConfigured } from "../stores/store-config.ts";
import { clusterAuth } from "./auth/cluster-auth.ts";
import { CredentialLoader } from "./auth/credentials.ts";
import { describeTlsSettings, isTlsEnabled, readTls } from "./auth/listener-tls.ts";
import { clientTls, serverTls } from "./cluster/grpc.ts";
import { readMemberTls } from "./cluster/member-tls.ts";
import { sharesRings } from "./cluster/rings.ts";
import { resolveRoles } from "./cluster/roles.ts";
import { type CheckedSettings, readOverrides } from "./config.ts";
import { checkFolders } from "./verify-folders.ts";

/** Each message is the one that start-up would fail with. */
export interface StartProblems {
  readonly wrong: readonly string[];
  /**
   * Files that are missing here but may exist where the server runs. Loki's own check ignores them.
   */
  readonly missing: readonly string[];
}

export async function findStartProblems(settings: CheckedSettings): Promise<StartProblems> {
  const { config } = settings.loaded;
  const errors: string[] = [];
  const missing: string[] = [];
  let roles: readonly Role[] = [];
  for (const check of [
    async () => {
      roles = resolveRoles(settings);
    },
    () => openConfigured(config),
    () => checkDeleteStore(config),
    () => checkFolders(settings, roles),
    () => checkMemberTls(config, roles),
    () => readOverrides(settings),
    ...enabledListeners(config).map((block) => () => checkTls(config, block)),
    () => checkCredentials(config),
    () => clusterAuth(config),
  ]) {
    await check().catch((error) => {
      (error.cause?.code === "ENOENT" ? missing : errors).push(error.message);
    });
  }
  return { wrong: errors, missing };
}

/** Opened by its name when retention is on, whatever the schema says. */
async function checkDeleteStore(config: Config): Promise<void> {
  const name = config.text("compactor.delete_request_store");
  if (config.bool("compactor.retention_enabled") && name !== "") await openNamed(config, name);
}

async function checkMemberTls(config: Config, roles: readonly Role[]): Promise<void> {
  if (roles.length === 0 || !sharesRings(config)) return;
  const client = "ingester_client.grpc_client_config";
  await withKeysInError(client, () => clientTls(config, client));
  if (findRingBackend(config, "ingester")?.store === "memberlist")
    await withKeysInError("memberlist", () => readMemberTls(config));
  if (roles.every((role) => role === "distributor")) return;
  await withKeysInError("server.grpc_tls_config", () => serverTls(config));
}

async function checkTls(config: Config, block: ListenerBlock): Promise<void> {
  if (!isTlsEnabled(config, block)) return;
  await withKeysInError(describeTlsSettings(config, block), async () =>
    assertTls(await readTls(config, readText, block)),
  );
}

async function checkCredentials(config: Config): Promise<void> {
  if (!hasAuthentication(config)) return;
  const files = new CredentialLoader(config, { clock: runtime.clock, logger: NOOP_LOGGER });
  await withKeysInError("auth", () => files.settings(readText));
}

const readText = (path: string) => readFile(path, "utf8");
