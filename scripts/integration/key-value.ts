/** Starts single-node etcd and Consul servers on 127.0.0.1 for tests. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { type Daemon, startDaemon } from "./daemon.ts";
import { freePorts } from "./free-port.ts";

const INSTALLED = join(homedir(), ".cache/lokits/consul/bin/consul");
export const CONSUL = existsSync(INSTALLED) ? INSTALLED : "consul";

export async function startEtcd(folder: string): Promise<Daemon> {
  const port = await freePorts(2);
  const clients = `http://127.0.0.1:${port}`;
  const peers = `http://127.0.0.1:${port + 1}`;
  const args = [
    ...[`--data-dir=${folder}/etcd`, `--initial-cluster=default=${peers}`, "--bcrypt-cost=4"],
    ...[`--listen-client-urls=${clients}`, `--advertise-client-urls=${clients}`],
    ...[`--listen-peer-urls=${peers}`, `--initial-advertise-peer-urls=${peers}`],
  ];
  return await startDaemon(["etcd", ...args], `127.0.0.1:${port}`, "/health");
}

export async function startConsul(): Promise<Daemon> {
  const port = await freePorts(3);
  const ports = `http=${port} server=${port + 1} serf_lan=${port + 2} serf_wan=-1 dns=-1 grpc=-1`;
  const args = [
    ...["agent", "-dev", "-node=test", "-bind=127.0.0.1", "-client=127.0.0.1"],
    ...[`-hcl=ports {${ports}}`, "-hcl=disable_update_check=true"],
  ];
  return await startDaemon([CONSUL, ...args], `127.0.0.1:${port}`, "/v1/catalog/nodes");
}
