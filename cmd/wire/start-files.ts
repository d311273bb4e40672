/** The checks of `-verify-config` beside the configuration itself: files, folders and stores that a start needs. */

import { readFile } from "node:fs/promises";
import { assertTls } from "../../adapters/bun/tls-front.ts";
import type { Config } from "../../core/config/config.ts";
import { targetProblem, unknownTarget } from "../../core/config/targets.ts";
import { signsIn } from "../../core/config/validate-auth.ts";
import { SILENT } from "../../core/ports/journal.ts";
import { clusterAuth } from "./auth/cluster-auth.ts";
import { readTls, speaksTls, tlsKeys } from "./auth/listener-tls.ts";
import { SignInFiles } from "./auth/sign-in.ts";
import { type CheckedSettings, readOverrides } from "./config.ts";
import { runtime } from "./runtime.ts";
import { checkFolders } from "./start-folders.ts";
import { openNamed } from "./storage/named-store.ts";
import { openConfigured } from "./storage/store-config.ts";
import { withKeysInError } from "./telemetry/error-keys.ts";

/** Each in the words of the start that would fail. */
export interface StartProblems {
  readonly wrong: readonly string[];
  /**
   * What is not here, and may be where the server runs: files of another machine, roles of a cluster. Loki's own check
   * does not look at them.
   */
  readonly missing: readonly string[];
}

export async function startProblems(settings: CheckedSettings): Promise<StartProblems> {
  const { config } = settings.loaded;
  const [wrong, missing]: [string[], string[]] = [[], []];
  const target = targetProblem(settings.target);
  if (target !== undefined)
    (target === unknownTarget(settings.target) ? wrong : missing).push(target);
  for (const check of [
    () => openConfigured(config),
    () => checkDeleteStore(config),
    () => checkFolders(settings),
    () => readOverrides(settings),
    () => checkTls(config),
    () => signIn(config),
    () => clusterAuth(config),
  ]) {
    await check().catch((error) => {
      (error.cause?.code === "ENOENT" ? missing : wrong).push(error.message);
    });
  }
  return { wrong, missing };
}

/** Opened by its name when retention is on, whatever the schema says. */
async function checkDeleteStore(config: Config): Promise<void> {
  const name = config.text("compactor.delete_request_store");
  if (config.bool("compactor.retention_enabled") && name !== "") await openNamed(config, name);
}

async function checkTls(config: Config): Promise<void> {
  if (!speaksTls(config)) return;
  await withKeysInError(tlsKeys(config), async () => assertTls(await readTls(config, readText)));
}

async function signIn(config: Config): Promise<void> {
  if (!signsIn(config)) return;
  const files = new SignInFiles(config, { clock: runtime.clock, journal: SILENT });
  await withKeysInError("auth", () => files.settings(readText));
}

const readText = (path: string) => readFile(path, "utf8");
