/** Starts single-node etcd and Consul servers on 127.0.0.1 for tests. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { type Daemon, startDaemon } from "./daemon.ts";
import { freePorts } from "./free-port.ts";

const INSTALLED_CONSUL = join(homedir(), ".cache/lokits/consul/bin/consul");
export const CONSUL = existsSync(INSTALLED_CONSUL) ? INSTALLED_CONSUL : "consul";

export async function startEtcd(folder: string): Promise<Daemon> {
  const port = await freePorts(2);
  const clientUrl = `http://127.0.0.1:${port}`;
  const peerUrl = `http://127.0.0.1:${port + 1}`;
  const args = [
    `--data-dir=${folder}/etcd`,
    `--initial-cluster=default=${peerUrl}`,
    // The lowest cost makes password checks fast.
    "--bcrypt-cost=4",
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  return await startDaemon(["etcd", ...args], `127.0.0.1:${port}`, "/health");
}

export async function startConsul(): Promise<Daemon> {
  const port = await freePorts(3);
  // A port of -1 disables that listener.
  const ports = `http=${port} server=${port + 1} serf_lan=${port + 2} serf_wan=-1 dns=-1 grpc=-1`;
  const args = [
    "agent",
    "-dev",
    "-node=test",
    "-bind=127.0.0.1",
    "-client=127.0.0.1",
    `-hcl=ports {${ports}}`,
    "-hcl=disable_update_check=true",
  ];
  return await startDaemon([CONSUL, ...args], `127.0.0.1:${port}`, "/v1/catalog/nodes");
}
