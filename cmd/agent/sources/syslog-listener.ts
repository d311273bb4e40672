/** Listens for syslog over TCP, TLS or UDP. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, isIPv6, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { asMillis, asString } from "../../../core/agent/config/values.ts";
import type { Item } from "../../../core/config/value.ts";
import { readSecret } from "../../platform/http-client.ts";

export interface SyslogListener {
  readonly address: AddressInfo;
  /** Also closes all open connections. */
  close(): void;
}

export interface SyslogHandlers {
  /** A sender is blocked until its chunks are consumed. */
  readonly connected: (chunks: AsyncIterable<Uint8Array>, peer: string) => void;
  readonly datagram: (bytes: Uint8Array, peer: string) => void;
  readonly failed: (error: Error) => void;
}

const CONNECTIONS_MAX = 4096;
/** The kernel receive buffer, which holds datagrams while the agent is busy. */
const UDP_BUFFER_BYTES = 4 << 20;

/** Rejects if the settings are invalid or the address is in use. */
export async function listenSyslog(
  settings: Item,
  handlers: SyslogHandlers,
): Promise<SyslogListener> {
  const address = asString(settings["listen_address"]);
  const protocol = settings["listen_protocol"];
  const [, name, number] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (number === undefined) throw new Error(`listen_address is "${address}", want host:port`);
  const host = name || "0.0.0.0";
  const port = Number(number);
  const tls = readTlsOptions(settings);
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
  const track = (socket: Socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket)).on("error", () => {});
  };
  const accept = (socket: Socket) =>
    handlers.connected(
      readChunks(socket, asMillis(settings["idle_timeout"])),
      socket.remoteAddress ?? "",
    );
  const server = tls === undefined ? createServer(accept) : createTlsServer(tls, accept);
  server.maxConnections = CONNECTIONS_MAX;
  server
    .on("connection", track)
    .on("secureConnection", track)
    .on("tlsClientError", handlers.failed);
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

/** Time spent under backpressure does not count towards the idle timeout. */
async function* readChunks(socket: Socket, idleMs: number): AsyncGenerator<Uint8Array> {
  const startIdleTimer = () =>
    idleMs > 0 ? setTimeout(() => socket.destroy(), idleMs) : undefined;
  let idle = startIdleTimer();
  try {
    for await (const chunk of socket) {
      clearTimeout(idle);
      yield chunk as Uint8Array;
      idle = startIdleTimer();
    }
  } catch {
    // Syslog has no closing handshake, so a broken connection is a normal end.
  } finally {
    clearTimeout(idle);
  }
}

/** If a CA is configured, senders must present a certificate signed by it. */
function readTlsOptions(settings: Item): TlsOptions | undefined {
  const [cert, key, ca] = ["cert", "key", "ca"].map((name) =>
    readSecret(settings, `tls_config.${name}`),
  );
  if (!cert && !key && !ca) return undefined;
  if (!cert || !key) throw new Error("tls_config needs both cert_file and key_file");
  const minVersion = settings["tls_config.min_version"] === "TLS13" ? "TLSv1.3" : "TLSv1.2";
  return { cert, key, minVersion, ...(ca && { ca, requestCert: true, rejectUnauthorized: true }) };
}
