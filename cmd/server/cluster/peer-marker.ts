/** The file in which an ingester records that it has had peers. It lists `memberlist.join_members`. */

import { once } from "node:events";
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { syncFolder } from "../../../adapters/disk/files.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { PeerMarker } from "../../../core/server/roles/peer-history.ts";
import { readMembership, sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { resolveSeeds } from "./seeds.ts";

const MARKER_NAME = "had-peers";
const CONNECT_TIMEOUT_MS = 2000;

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

/**
 * Throws if a former member is started as a single process while its peers still run. Neither side
 * would see the other's recent lines, and both would send every alert.
 */
export async function forgetStoppedPeers(config: Config): Promise<void> {
  const path = join(getMarkerFolder(config), MARKER_NAME);
  if (sharesRings(config) || !existsSync(path)) return;
  const { addresses } = await resolveSeeds(config, readFileSync(path, "utf8").match(/\S+/g) ?? []);
  const isRunning = await Promise.all(addresses.map(acceptsConnections));
  const running = addresses.filter((_, index) => isRunning[index]);
  if (running.length > 0)
    throw new Error(
      `this server was in a cluster that still runs at ${running.join(", ")}: add --join, or stop the other members to go back to one server; if they no longer use this store, remove ${path}`,
    );
  // If it joins again, the others must learn that its lines have one copy.
  rmSync(path);
}

async function acceptsConnections(address: string): Promise<boolean> {
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address)!;
  const socket = connect(Number(port), host).on("error", () => {});
  return await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) })
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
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
      writeSync(file, config.list("memberlist.join_members").join("\n"));
      fsyncSync(file);
      closeSync(file);
      syncFolder(folder).catch(logFailure);
    } catch (error) {
      logFailure(error);
    }
  };
  return { path, write, exists: () => existsSync(path) };
}
