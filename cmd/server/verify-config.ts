/**
 * The part of `-verify-config` that checks the environment: the files, folders and stores that the
 * server needs in order to start.
 */

import { constants } from "node:fs";
import { access, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { assertTls } from "../../adapters/runtime/bun/tls-proxy.ts";
import type { Config } from "../../core/config/config.ts";
import type { Role } from "../../core/config/targets.ts";
import { enabledListeners, type ListenerBlock } from "../../core/config/tls.ts";
import { hasAuthentication } from "../../core/config/validate-auth.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { findRingBackend, sharesRings } from "../../core/server/settings/ring-settings.ts";
import { withKeysInError } from "../platform/error-keys.ts";
import { runtime } from "../platform/runtime.ts";
import { readTextFile } from "../platform/text-file.ts";
import { openNamedStore } from "../stores/named-store.ts";
import { openConfigured } from "../stores/store-config.ts";
import { getClusterAuth } from "./auth/cluster-auth.ts";
import { CredentialLoader } from "./auth/credentials.ts";
import { describeTlsSettings, isTlsEnabled, readListenerTls } from "./auth/listener-tls.ts";
import { openOidc } from "./auth/oidc.ts";
import { readGossipTls } from "./cluster/gossip-tls.ts";
import { readGrpcClientTls, readGrpcServerTls } from "./cluster/grpc.ts";
import { resolveRoles } from "./cluster/roles.ts";
import { type CheckedSettings, readOverrides } from "./config.ts";

/** The error messages with which startup would fail. */
export interface StartProblems {
  /** Problems that make `-verify-config` fail. */
  readonly errors: readonly string[];
  /**
   * Files that are missing here but may exist where the server runs. Loki's own check ignores them.
   */
  readonly missing: readonly string[];
}

/** Tries the steps of startup that can fail, without starting anything, and collects their errors. */
export async function findStartProblems(settings: CheckedSettings): Promise<StartProblems> {
  const { config } = settings.loaded;
  const errors: string[] = [];
  const missing: string[] = [];
  let roles: readonly Role[] = [];
  // Each check matters only for the error that it throws. The first also sets `roles`, which stays
  // empty if that check fails.
  const checks = [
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
    () => getClusterAuth(config),
  ];
  for (const check of checks) {
    await check().catch((error) => {
      if (error.cause?.code === "ENOENT") missing.push(error.message);
      else errors.push(error.message);
    });
  }
  return { errors, missing };
}

/**
 * Checks the delete request store. With retention on, the server opens it even if no schema period
 * uses it.
 */
async function checkDeleteStore(config: Config): Promise<void> {
  const name = config.text("compactor.delete_request_store");
  if (config.bool("compactor.retention_enabled") && name !== "") await openNamedStore(config, name);
}

async function checkMemberTls(config: Config, roles: readonly Role[]): Promise<void> {
  if (roles.length === 0 || !sharesRings(config)) return;
  const client = "ingester_client.grpc_client_config";
  await withKeysInError(client, () => readGrpcClientTls(config, client));
  if (findRingBackend(config, "ingester")?.store === "memberlist")
    await withKeysInError("memberlist", () => readGossipTls(config));
  if (roles.every((role) => role === "distributor")) return;
  await withKeysInError("server.grpc_tls_config", () => readGrpcServerTls(config));
}

async function checkTls(config: Config, block: ListenerBlock): Promise<void> {
  if (!isTlsEnabled(config, block)) return;
  await withKeysInError(describeTlsSettings(config, block), async () =>
    assertTls(await readListenerTls(config, readTextFile, block)),
  );
}

async function checkCredentials(config: Config): Promise<void> {
  if (!hasAuthentication(config)) return;
  const loader = new CredentialLoader(config, { clock: runtime.clock, logger: NOOP_LOGGER });
  await withKeysInError("auth", () => loader.loadSettings(readTextFile));
  await openOidc(config);
}

/**
 * Checks that the server could write to its folders, without creating or locking anything. Throws
 * for the first unusable folder, naming its setting.
 */
async function checkFolders(
  { loaded, ingester, schema, walDir }: CheckedSettings,
  roles: readonly Role[],
) {
  const ingests = roles.includes("ingester");
  const { config } = loaded;
  const folders: [key: string, folder: string][] = [];
  if (ingests && ingester.wal.enabled) folders.push(["ingester.wal.dir", walDir]);
  const chunkDirKey = "storage_config.filesystem.directory";
  if (ingests && schema.some(({ objectStore }) => objectStore === "filesystem")) {
    folders.push([chunkDirKey, config.text(chunkDirKey)]);
  }
  const compactorDirKey = "compactor.working_directory";
  if (roles.includes("compactor") && config.bool("compactor.retention_enabled"))
    folders.push([compactorDirKey, config.text(compactorDirKey)]);
  for (const [key, folder] of folders) {
    if (folder !== "")
      await withKeysInError(`${key} ${folder}`, () => assertWritable(resolve(folder)));
  }
}

async function assertWritable(folder: string): Promise<void> {
  if (!(await exists(folder))) return await assertCreatable(folder);
  await access(folder, constants.W_OK | constants.X_OK);
}

/**
 * Checks that the nearest existing ancestor is writable. The error has the code ENOENT, so that the
 * folder is reported as missing instead of failing the check.
 */
async function assertCreatable(folder: string): Promise<void> {
  const parent = dirname(folder);
  if (!(await exists(parent))) return await assertCreatable(parent);
  await access(parent, constants.W_OK | constants.X_OK).catch(() => {
    const text = `ENOENT: no such folder, and ${parent} cannot be written to`;
    throw Object.assign(new Error(text), { code: "ENOENT" });
  });
}

async function exists(folder: string): Promise<boolean> {
  const found = await stat(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (found?.isDirectory() === false) throw new Error(`ENOTDIR: not a directory, '${folder}'`);
  return found !== undefined;
}
