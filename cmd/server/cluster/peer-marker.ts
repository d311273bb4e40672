/** The file in which an ingester records that it has had peers. */

import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { syncFolder } from "../../../adapters/disk/files.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { PeerMarker } from "../../../core/server/roles/peer-history.ts";
import { readMembership } from "../../../core/server/settings/ring-settings.ts";

const MARKER_NAME = "had-peers";

function getMarkerFolder(config: Config): string {
  const walDir = config.text("ingester.wal.dir");
  if (config.bool("ingester.wal.enabled")) return walDir;
  return config.text("common.path_prefix") || walDir;
}

/** Whether an ingester on this machine with this configuration needs no quorum while it is alone. */
export function servesAlone(config: Config): boolean {
  const membership = readMembership(config);
  if (membership !== "auto") return membership === "single";
  const folder = getMarkerFolder(config);
  return existsSync(folder) && !existsSync(join(folder, MARKER_NAME));
}

export function openPeerMarker(config: Config, logger: Logger): PeerMarker {
  const folder = getMarkerFolder(config);
  const path = join(folder, MARKER_NAME);
  const write = () => {
    const logFailure = (err: unknown) =>
      logger.log(
        "error",
        "cannot record that this member has peers: after a restart it may serve without a quorum",
        { err },
      );
    try {
      mkdirSync(folder, { recursive: true });
      const file = openSync(path, "w");
      fsyncSync(file);
      closeSync(file);
      syncFolder(folder).catch(logFailure);
    } catch (error) {
      logFailure(error);
    }
  };
  return { path, write, exists: () => existsSync(path) };
}
