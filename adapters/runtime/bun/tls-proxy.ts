/**
 * Terminates TLS and forwards plain bytes to the HTTP server over loopback. Unlike Bun's HTTP
 * server, `node:tls` can expose client certificates and reload the server's certificate.
 *
 * The HTTP server identifies a client by the source port of the proxy's connection. Nothing is
 * added to the byte stream, so nothing can be forged. A local process that connects directly is
 * rejected, because its source port is not one of the proxy's.
 */

import { constants, createPrivateKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer, type TLSSocket, type TlsOptions } from "node:tls";
import type { ClientCertificate } from "../../../core/ports/authentication.ts";
import { toClientCertificate } from "./client-certificate.ts";

/** Certificates and keys are PEM text. */
export interface TlsProxyConfig {
  readonly cert: string;
  readonly key: string;
  /** The CA that client certificates must come from. */
  readonly clients?: { readonly authority: string; readonly areRequired: boolean } | undefined;
  readonly minVersion?: "TLSv1.2" | "TLSv1.3";
  /** Colon-separated OpenSSL cipher names. They do not affect TLS 1.3. */
  readonly ciphers?: string | undefined;
}

export interface TlsPeer {
  readonly address: string;
  readonly port: number;
  readonly certificate: ClientCertificate | undefined;
}

export interface TlsProxy {
  readonly port: number;
  /**
   * Returns the client behind this source port, or undefined if the connection is not the proxy's.
   */
  findPeerByPort(port: number): TlsPeer | undefined;
  /**
   * Replaces the certificate for new connections. Throws and changes nothing if it or its key is
   * invalid.
   */
  renew(tls: TlsProxyConfig): void;
  /** Stops accepting new connections. */
  close(): void;
  /** Destroys remaining connections once they are idle, or after `waitMs`. */
  drain(waitMs: number): Promise<void>;
}

export interface TlsProxyOptions {
  readonly hostname: string;
  readonly port: number;
  readonly tls: TlsProxyConfig;
  /** The HTTP server's loopback port. */
  readonly backendPort: number;
  readonly handshakeTimeoutMs?: number;
  readonly onHandshakeError?: HandshakeErrorHandler | undefined;
}

/** Receives the error code and reason of a failed handshake. */
export type HandshakeErrorHandler = (
  failure: { readonly code: string; readonly reason: string },
  address: string,
) => void;

const LOOPBACK = "127.0.0.1";
const HANDSHAKE_MS = 10_000;

/** At shutdown, connections count as drained after being idle this long. */
const DRAIN_IDLE_MS = 20;

/** How long a client may take to read its last response. */
const LAST_RESPONSE_TIMEOUT_MS = 30_000;

/** Rejects if the address is in use or the certificate or key is invalid. */
export async function startTlsProxy({
  hostname,
  port,
  tls,
  backendPort,
  handshakeTimeoutMs = HANDSHAKE_MS,
  onHandshakeError = () => {},
}: TlsProxyOptions): Promise<TlsProxy> {
  const peerBySourcePort = new Map<number, TlsPeer>();
  const openSockets = new Set<Socket>();
  let current = tls;
  const server = createServer({
    ...toTlsOptions(tls),
    handshakeTimeout: handshakeTimeoutMs,
    // A client may half-close after sending its request.
    allowHalfOpen: true,
    noDelay: true,
  });
  server.on("tlsClientError", (error, socket) => {
    onHandshakeError(describeFailure(error), socket.remoteAddress ?? "");
    socket.destroy();
  });
  server.on("secureConnection", (socket) => {
    const peerCertificate = socket.getPeerCertificate();
    // The handshake does not enforce optional certificates, so they are checked here.
    const hasCertificate =
      current.clients !== undefined && Object.keys(peerCertificate ?? {}).length > 0;
    // Reject a certificate that failed verification, or the lack of one that is required.
    if (hasCertificate ? !socket.authorized : current.clients?.areRequired) {
      const failure = hasCertificate
        ? socket.authorizationError
        : "PEER_DID_NOT_RETURN_A_CERTIFICATE";
      onHandshakeError(describeFailure(failure), socket.remoteAddress ?? "");
      socket.destroy();
      return;
    }
    const certificate = hasCertificate ? toClientCertificate(peerCertificate) : undefined;
    forward(socket, {
      address: socket.remoteAddress ?? "",
      port: socket.remotePort ?? 0,
      certificate,
    });
  });

  function forward(client: TLSSocket, peer: TlsPeer): void {
    const backend = connect({ host: LOOPBACK, port: backendPort, noDelay: true });
    let sourcePort = -1;
    openSockets.add(client);
    backend.once("connect", () => {
      // Register the peer before forwarding, so that every request has one.
      sourcePort = backend.localPort ?? -1;
      peerBySourcePort.set(sourcePort, peer);
      client.pipe(backend);
      backend.pipe(client);
    });
    backend.once("close", () => {
      // Another connection may already have reused the source port.
      if (peerBySourcePort.get(sourcePort) === peer) peerBySourcePort.delete(sourcePort);
      client.setTimeout(LAST_RESPONSE_TIMEOUT_MS, () => client.destroy());
      client.destroySoon();
    });
    client.once("close", () => {
      openSockets.delete(client);
      backend.destroy();
    });
    backend.on("error", () => client.destroy());
    client.on("error", () => backend.destroy());
  }

  await once(server.listen({ port, ...(hostname === "" ? {} : { host: hostname }) }), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    findPeerByPort: (from) => peerBySourcePort.get(from),
    renew: (next) => {
      server.setSecureContext(toTlsOptions(next));
      current = next;
    },
    close: () => void server.close(),
    drain: async (waitMs) => {
      const end = performance.now() + waitMs;
      // Wait until one whole interval passes in which nothing is sent.
      let before = -1;
      for (
        let now = countBytesSent(openSockets);
        now !== before && performance.now() < end;
        now = countBytesSent(openSockets)
      ) {
        before = now;
        await sleep(DRAIN_IDLE_MS);
      }
      for (const socket of openSockets) socket.destroy();
    },
  };
}

/**
 * Accepts a string too, because `socket.authorizationError` is an error code at run time, although
 * it is typed as Error.
 */
function describeFailure(error: Error | string): { code: string; reason: string } {
  if (typeof error === "string") return { code: error, reason: describeCode(error) };
  const { code = "" } = error as NodeJS.ErrnoException;
  const isOpenssl = code.startsWith(OPENSSL_CODE_PREFIX);
  return {
    code,
    reason: isOpenssl ? describeCode(code.slice(OPENSSL_CODE_PREFIX.length)) : error.message,
  };
}

const OPENSSL_CODE_PREFIX = "ERR_SSL_";

function describeCode(code: string): string {
  // Use OpenSSL's wording, so that the log is the same wherever the certificate was rejected.
  if (code === "UNABLE_TO_VERIFY_LEAF_SIGNATURE") return "unable to verify the first certificate";
  return code.replaceAll("_", " ").toLowerCase();
}

/**
 * Sums the bytes written to the sockets. Returns NaN while a write is pending, so that `drain`
 * never sees the total as unchanged.
 */
function countBytesSent(sockets: ReadonlySet<Socket>): number {
  let bytes = 0;
  for (const { bytesWritten, writableLength } of sockets) {
    bytes += writableLength === 0 ? bytesWritten : Number.NaN;
  }
  return bytes;
}

/** Throws if the certificate or key is invalid. */
export function assertTls(tls: TlsProxyConfig): void {
  toTlsOptions(tls);
}

function toTlsOptions({ cert, key, clients, minVersion, ciphers }: TlsProxyConfig): TlsOptions {
  assertCertificates(cert, "the certificate");
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
    throw new Error("the key does not match the certificate");
  }
  // An empty CA would fall back to all system CAs.
  if (clients !== undefined) assertCertificates(clients.authority, "the client CA");
  return {
    cert,
    key,
    minVersion: minVersion ?? "TLSv1.2",
    ALPNProtocols: ["http/1.1"],
    ...(ciphers === undefined ? {} : { ciphers }),
    ...(clients === undefined
      ? { requestCert: false }
      : {
          ca: clients.authority,
          requestCert: true,
          // Node and Deno would drop the client without reporting why. On those runtimes, the
          // `secureConnection` handler rejects it instead.
          rejectUnauthorized: clients.areRequired && "Bun" in globalThis,
          // Disable session resumption, which would admit a client whose certificate has since
          // expired or whose CA is no longer trusted.
          secureOptions: constants.SSL_OP_NO_TICKET,
        }),
  };
}

const PEM = /-----BEGIN ([A-Z0-9 ]+)-----[^-]*-----END \1-----/g;

/**
 * Throws unless the text holds at least one PEM block and all are certificates. This catches a file
 * that was read while being written.
 */
function assertCertificates(text: string, what: string): void {
  const blocks = text.match(PEM) ?? [];
  if (blocks.length === 0) throw new Error(`${what} has no complete PEM block`);
  for (const [index, block] of blocks.entries()) {
    try {
      new X509Certificate(block);
    } catch (error) {
      throw new Error(`block ${index + 1} of ${what} is not a certificate`, { cause: error });
    }
  }
}
