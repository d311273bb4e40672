/**
 * Runs the checks ("probes") of `lokits doctor`: loads the configuration as the server would, then
 * runs every probe that applies to it. A running server has probes of its own.
 */
import { ConfigError } from "../../../core/config/config-error.ts";
import type { Client } from "../../client/client.ts";
import { type CheckedSettings, loadSettings } from "../../server/config.ts";
import { UsageError } from "../../terminal/flags.ts";
import { configProbe, portsProbe } from "./config.ts";
import { lokiProbe, parseLokiVersion } from "./loki-compatibility.ts";
import { cacheProbes, oidcProbes, peerProbes } from "./peers.ts";
import { diagnoseError, type Finding, type Probe, runProbe } from "./probe.ts";
import { receiverProbes } from "./receivers.ts";
import { ringProbes } from "./ring.ts";
import { runningServerProbes } from "./running-server.ts";
import { storageProbes } from "./storage.ts";
import { storeIdentityProbe } from "./store-identity.ts";

export interface CheckOptions {
  readonly timeoutMs: number;
  readonly lokiVersion?: string | undefined;
  /** Called when a slow probe delays the report. */
  readonly onWait?: (checkName: string) => void;
}

/** How long to wait for a probe before calling `onWait`. */
const SLOW_MS = 3000;

/** Runs the probes concurrently and yields findings in a fixed order. Throws UsageError. */
export async function* runChecks(
  serverArgs: readonly string[],
  options: CheckOptions,
): AsyncGenerator<Finding> {
  const { lokiVersion } = options;
  const release = lokiVersion === undefined ? undefined : parseLokiVersion(lokiVersion);
  let settings: CheckedSettings;
  try {
    settings = await loadSettings(["-verify-config", ...serverArgs], { readsStore: true });
  } catch (error) {
    if (error instanceof ConfigError && error.kind === "flag") throw new UsageError(error.message);
    yield {
      check: "config",
      subject: "file",
      ...diagnoseError(error, "correct the configuration; nothing else was checked"),
    };
    return;
  }
  const { config } = settings.loaded;
  const probes = [
    configProbe(settings),
    ...(release === undefined ? [] : [lokiProbe(settings, release)]),
    portsProbe(config),
    ...(await storageProbes(settings)),
    storeIdentityProbe(settings),
    ...ringProbes(config),
    ...peerProbes(config, settings.schema),
    ...cacheProbes(config),
    ...receiverProbes(config),
    ...oidcProbes(config),
  ];
  yield* runProbes(probes, options);
}

/** Like `runChecks`, but examines the server at `--addr` instead of a configuration. */
export function checkRunningServer(client: Client, options: CheckOptions): AsyncGenerator<Finding> {
  return runProbes(runningServerProbes(client), options);
}

async function* runProbes(
  probes: readonly Probe[],
  { timeoutMs, onWait }: CheckOptions,
): AsyncGenerator<Finding> {
  const running = probes.map((probe) => runProbe(probe, timeoutMs));
  for (const [index, { check, subject }] of probes.entries()) {
    const slowTimer = setTimeout(() => onWait?.(`${check} ${subject}`), SLOW_MS);
    yield* await running[index]!.finally(() => clearTimeout(slowTimer));
  }
}
