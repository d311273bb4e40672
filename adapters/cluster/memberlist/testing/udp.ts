/**
 * The standard memberlist transport, as used by serf: packets over UDP and streams over TCP, on the
 * same port.
 */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { createServer, type Server, type Socket } from "node:net";
import type { GossipHandler, GossipStream } from "../../../../core/ports/gossip-transport.ts";
import { dial, joinAddress, splitAddress } from "../dial.ts";
import { SocketStream } from "../socket-stream.ts";
import { type ListeningTransport, listenOn } from "../tcp.ts";

export interface UdpTransportOptions {
  readonly host: string;
  readonly port: number;
  readonly dialTimeoutMs: number;
}

export async function openUdpTransport(options: UdpTransportOptions): Promise<ListeningTransport> {
  const { host, dialTimeoutMs } = options;
  const sockets = new Set<Socket>();
  let handler: GossipHandler | undefined;
  const accept = (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    const from = joinAddress(socket.remoteAddress ?? "", socket.remotePort ?? 0);
    const stream = new SocketStream(socket, from);
    if (handler === undefined) stream.close();
    else handler.stream(stream);
  };
  const server: Server = createServer(accept);
  const port = await listenOn(server, host, options.port);
  const packets = createSocket(host.includes(":") ? "udp6" : "udp4");
  try {
    await bindSocket(packets, host, port);
  } catch (error) {
    server.close();
    packets.close();
    // The port that the system chose for TCP may be in use for UDP.
    if (options.port === 0 && (error as NodeJS.ErrnoException).code === "EADDRINUSE")
      return await openUdpTransport(options);
    throw error;
  }
  packets.on("message", (packet, { address, port: from }) =>
    handler?.packet(joinAddress(address, from), packet),
  );
  return {
    address: joinAddress(host, port),
    listen: (newHandler) => {
      handler = newHandler;
    },
    // A failed send is treated as packet loss.
    send: (to, packet) => {
      const target = splitAddress(to);
      try {
        packets.send(packet, target.port, target.host, () => {});
      } catch {
        // The socket was closed while the packet was being encrypted, or a member advertised an
        // invalid port.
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

function bindSocket(socket: UdpSocket, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.bind(port, host, () => {
      socket.off("error", reject);
      socket.on("error", () => {});
      resolve();
    });
  });
}
