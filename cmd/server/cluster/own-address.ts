/** Finds the address of a member whose command line is the same on every machine. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import type { OwnAddress } from "../../../core/config/cluster-member.ts";
import type { Config } from "../../../core/config/config.ts";
import { isLoopback } from "../../../core/lib/net/addresses.ts";
import { resolveSeeds } from "./seeds.ts";

export async function findOwnAddress(config: Config): Promise<OwnAddress> {
  const { addresses, failures } = await resolveSeeds(config);
  const hosts = addresses.map((address) => address.replace(/:\d+$/, "").replace(/^\[|\]$/g, ""));
  const listenHost = config.text("server.http_listen_address");
  // Debian resolves a machine's own name to 127.0.1.1, which is of no use to other machines.
  const remote = hosts.filter((host) => !isLoopback(host));
  if (remote.includes(listenHost)) return { host: listenHost, isExclusive: true };
  if (remote.length === 0 && failures.length === 0)
    return { host: isLoopback(listenHost) ? listenHost : "127.0.0.1", isExclusive: true };
  for (const peer of remote) {
    const host = await findSourceAddress(peer).catch((error) => void failures.push(error));
    if (host !== undefined) return { host, isExclusive: false };
  }
  throw new Error(
    `no member to join can be located, so this one's own address is unknown: correct --join, or set common.instance_addr: ${(failures[0] as Error).message}`,
  );
}

/** Connecting a UDP socket asks the routing table, and sends nothing. */
async function findSourceAddress(peer: string): Promise<string> {
  await using socket = createSocket(isIPv6(peer) ? "udp6" : "udp4");
  socket.connect(7946, peer);
  await once(socket, "connect");
  return socket.address().address;
}
