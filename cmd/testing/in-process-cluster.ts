/**
 * Runs cluster members inside the test process. They use the production wiring and real ports, but
 * start faster than separate processes.
 */
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GrpcDialer } from "../../adapters/cluster/grpc/dialer.ts";
import type { RpcPeer } from "../../core/ports/rpc.ts";
import { freePorts } from "../../scripts/integration/free-port.ts";
import { type App, startApp } from "../server/app.ts";
import { type AppSettings, loadSettings } from "../server/config.ts";
import type { StartCollector } from "../server/modules/collector.ts";
import { memberSettings, mergeSettings, type Settings } from "./member-settings.ts";

const TEST_SETTINGS = {
  server: { log_level: "error", graceful_shutdown_timeout: "5s" },
  memberlist: { gossip_interval: "50ms", leave_timeout: "100ms" },
};
/** HTTP, gRPC and memberlist, in that order. */
const PORTS_PER_MEMBER = 3;
const MAX_MESSAGE_BYTES = 4 << 20;

/**
 * Prepares a cluster without starting any member. `roles` lists member names such as `ingester-0`;
 * the name without its number is the member's `-target`. Start `roles[0]` first, because the others
 * join through it.
 */
export async function inProcessCluster(roles: readonly string[], settings: Settings = {}) {
  const folder = await mkdtemp(join(tmpdir(), "lokits-members-"));
  await mkdir(join(folder, "store"));
  const firstPort = await freePorts(PORTS_PER_MEMBER * roles.length);
  const getAddress = (name: string) => ({
    host: "127.0.0.1",
    port: firstPort + PORTS_PER_MEMBER * roles.indexOf(name),
  });
  const running = new Map<string, App>();
  const peers: RpcPeer[] = [];
  // Writes a member's configuration file and loads it, without starting the member.
  const load = async (name: string, overrides: Settings = {}) => {
    const file = join(folder, `${name}.yaml`);
    const layers = [
      memberSettings(name, { folder, roles, getAddress }),
      TEST_SETTINGS,
      settings,
      overrides,
    ];
    await writeFile(file, JSON.stringify(layers.reduce(mergeSettings)));
    return (await loadSettings([`-config.file=${file}`])) as AppSettings;
  };
  const stop = async (name: string) => {
    await running.get(name)?.stop();
    running.delete(name);
  };
  return {
    folder,
    load,
    stop,
    /** Starts a member and returns its HTTP URL. */
    async start(
      name: string,
      overrides?: Settings,
      startCollector?: StartCollector,
    ): Promise<string> {
      const app = await startApp(await load(name, overrides), startCollector);
      running.set(name, app);
      return app.url;
    },
    // Connects to a member's gRPC port.
    dial(name: string): RpcPeer {
      const dialer = new GrpcDialer({
        maxReceiveBytes: MAX_MESSAGE_BYTES,
        maxSendBytes: MAX_MESSAGE_BYTES,
      });
      peers.push(dialer.connect(`127.0.0.1:${getAddress(name).port + 1}`));
      return peers.at(-1)!;
    },
    async [Symbol.asyncDispose]() {
      for (const peer of peers) peer.close();
      await Promise.all([...running.keys()].map(stop));
      await rm(folder, { recursive: true, force: true });
    },
  };
}
