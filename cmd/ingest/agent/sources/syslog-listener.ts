/** Listens for syslog over TCP, TLS or UDP. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, isIPv6, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { msOf, textOf } from "../../../../core/agent/config/raw.ts";
import type { Item } from "../../../../core/config/value.ts";
import { secretOf } from "../../../common/http-client.ts";

export interface SyslogListener {
  readonly address: AddressInfo;
  /** Connections are cut. */
  close(): void;
}

export interface SyslogHandlers {
  /** A sender waits while its pieces are not taken. */
  readonly connected: (pieces: AsyncIterable<Uint8Array>, peer: string) => void;
  readonly datagram: (bytes: Uint8Array, peer: string) => void;
  readonly failed: (error: Error) => void;
}

const CONNECTIONS_MAX = 4096;
/** What the system is asked to hold of datagrams while we are busy. */
const UDP_BUFFER_BYTES = 4 << 20;

/** Rejects when the settings are wrong, or the address is taken. */
export async function listenSyslog(
  settings: Item,
  handlers: SyslogHandlers,
): Promise<SyslogListener> {
  const [address, protocol] = [textOf(settings["listen_address"]), settings["listen_protocol"]];
  const [, name, number] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (number === undefined) throw new Error(`listen_address is "${address}", want host:port`);
  const [host, port, tls] = [name || "0.0.0.0", Number(number), tlsOf(settings)];
  if (protocol === "udp") {
    if (tls !== undefined) throw new Error("tls_config needs the listen_protocol tcp");
    const socket = createSocket({
      type: isIPv6(host) ? "udp6" : "udp4",
      recvBufferSize: UDP_BUFFER_BYTES,
    });
    socket.on("message", (bytes, from) => handlers.datagram(bytes, from.address));
    await once(socket.bind(port, host), "listening");
    socket.on("error", handlers.failed);
    return { address: socket.address(), close: () => void socket.close() };
  }
  if (protocol !== "tcp") throw new Error(`listen_protocol is "${protocol}", want tcp or udp`);
  const sockets = new Set<Socket>();
  const hold = (socket: Socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket)).on("error", () => {});
  };
  const accept = (socket: Socket) =>
    handlers.connected(
      piecesOf(socket, msOf(settings["idle_timeout"])),
      socket.remoteAddress ?? "",
    );
  const server = tls === undefined ? createServer(accept) : createTlsServer(tls, accept);
  server.maxConnections = CONNECTIONS_MAX;
  server.on("connection", hold).on("secureConnection", hold).on("tlsClientError", handlers.failed);
  await once(server.listen(port, host), "listening");
  server.on("error", handlers.failed);
  return {
    address: server.address() as AddressInfo,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** The time in which a sender waits for us does not count as idle. */
async function* piecesOf(socket: Socket, idleMs: number): AsyncGenerator<Uint8Array> {
  const watch = () => (idleMs > 0 ? setTimeout(() => socket.destroy(), idleMs) : undefined);
  let idle = watch();
  try {
    for await (const piece of socket) {
      clearTimeout(idle);
      yield piece as Uint8Array;
      idle = watch();
    }
  } catch {
    // Syslog has no farewell: a connection that breaks has ended as any other.
  } finally {
    clearTimeout(idle);
  }
}

/** With an authority, senders must show a certificate of it. */
function tlsOf(settings: Item): TlsOptions | undefined {
  const [cert, key, ca] = ["cert", "key", "ca"].map((name) =>
    secretOf(settings, `tls_config.${name}`),
  );
  if (!cert && !key && !ca) return undefined;
  if (!cert || !key) throw new Error("tls_config needs both cert_file and key_file");
  const minVersion = settings["tls_config.min_version"] === "TLS13" ? "TLSv1.3" : "TLSv1.2";
  return { cert, key, minVersion, ...(ca && { ca, requestCert: true, rejectUnauthorized: true }) };
}
