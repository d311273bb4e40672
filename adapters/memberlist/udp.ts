/** memberlist's own transport, as serf and others speak it: packets over UDP, conversations over TCP, at the same port. */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { createServer, type Server, type Socket } from "node:net";
import type { GossipHearer, GossipStream } from "../../core/ports/gossip-transport.ts";
import { dial, joinAddress, splitAddress } from "./dial.ts";
import { SocketStream } from "./socket-stream.ts";
import { type ListeningTransport, listening } from "./tcp.ts";

export interface UdpTransportOptions {
  readonly host: string;
  readonly port: number;
  readonly dialTimeoutMs: number;
}

export async function openUdpTransport(options: UdpTransportOptions): Promise<ListeningTransport> {
  const { host, dialTimeoutMs } = options;
  const sockets = new Set<Socket>();
  let hearer: GossipHearer | undefined;
  const accept = (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    const from = joinAddress(socket.remoteAddress ?? "", socket.remotePort ?? 0);
    const stream = new SocketStream(socket, from);
    if (hearer === undefined) stream.close();
    else hearer.stream(stream);
  };
  const server: Server = createServer(accept);
  const port = await listening(server, host, options.port);
  const packets = createSocket(host.includes(":") ? "udp6" : "udp4");
  await bound(packets, host, port).catch((error) => {
    server.close();
    throw error;
  });
  packets.on("message", (packet, { address, port: from }) =>
    hearer?.packet(joinAddress(address, from), packet),
  );
  return {
    address: joinAddress(host, port),
    listen: (given) => {
      hearer = given;
    },
    // A packet that does not get away is one that is lost on its way.
    send: (to, packet) => {
      const target = splitAddress(to);
      try {
        packets.send(packet, target.port, target.host, () => {});
      } catch {
        // The socket was closed while the packet was sealed, or a member has named a port that is none.
      }
    },
    dial: async (to): Promise<GossipStream> => {
      const socket = await dial(to, { timeoutMs: dialTimeoutMs });
      return new SocketStream(socket, to);
    },
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await Promise.all([
        new Promise<void>((resolve) => packets.close(() => resolve())),
        new Promise<void>((resolve) => server.close(() => resolve())),
      ]);
    },
  };
}

function bound(socket: UdpSocket, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.bind(port, host, () => {
      socket.off("error", reject);
      socket.on("error", () => {});
      resolve();
    });
  });
}
