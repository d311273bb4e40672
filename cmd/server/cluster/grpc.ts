/**
 * Sets up gRPC between cluster members from the configuration: the server for incoming calls, and
 * the dialers and connection pools for outgoing ones, with TLS and member authentication.
 */

import { readFile } from "node:fs/promises";
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import type { Authenticate } from "../../../adapters/cluster/grpc/server.ts";
import { handleUnary } from "../../../core/cluster/rpc/call.ts";
import { MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import { HEALTH } from "../../../core/cluster/rpc/methods.ts";
import type { Config } from "../../../core/config/config.ts";
import { tlsCiphers, toOpenSslVersion } from "../../../core/config/tls.ts";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { RpcDialer, RpcHandlers, RpcListener } from "../../../core/ports/rpc.ts";
import { Throttle } from "../../../core/server/auth/throttle.ts";
import type { RoleContext } from "../../../core/server/roles/context.ts";
import type { MemberCalls } from "../../../core/server/roles/member-calls.ts";
import type { NetworkPorts } from "../../../core/server/roles/network.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { readClientTls } from "../../platform/client-tls.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { meteredHandlers } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth, hasGrpcMtls } from "../auth/cluster-auth.ts";
import { detectWildcardHost } from "./member-address.ts";

/** The status of a healthy server in gRPC's health checking protocol. */
const SERVING = 1;
const HEALTH_HANDLER = handleUnary(HEALTH.check, async () => ({ status: SERVING }));

interface Telemetry {
  readonly logger: Logger;
  readonly meter: Meter;
}

/** Starts the gRPC server with the given handlers and a health check. */
export async function serveGrpc(
  config: Config,
  { handlers, calls }: { readonly handlers: RpcHandlers; readonly calls: MemberCalls },
  telemetry: Telemetry,
  memory: MemoryHolder,
): Promise<RpcListener> {
  const serverSetting = (key: string) => config.number(`server.${key}`);
  const { listenGrpc } = await import("../../../adapters/cluster/grpc/server.ts");
  const tls = await readGrpcServerTls(config);
  const hostname = config.text("server.grpc_listen_address") || (await detectWildcardHost());
  const authenticate = await createMemberAuthenticator(config, telemetry);
  const listener = await withKeysInError("server.grpc_listen_port", () =>
    listenGrpc(calls.serve(meteredHandlers({ ...HEALTH_HANDLER, ...handlers }, telemetry.meter)), {
      hostname,
      port: serverSetting("grpc_listen_port"),
      maxReceiveBytes: serverSetting("grpc_server_max_recv_msg_size"),
      maxSendBytes: serverSetting("grpc_server_max_send_msg_size"),
      maxConcurrentStreams: serverSetting("grpc_server_max_concurrent_streams"),
      tls,
      authenticate,
      memory,
    }),
  );
  return {
    address: listener.address,
    stop: (waitMs) => {
      calls.stop();
      return listener.stop(waitMs);
    },
  };
}

/**
 * Returns a check for incoming calls. The check returns the reason for rejecting a call, or
 * undefined if the call is allowed.
 */
async function createMemberAuthenticator(
  config: Config,
  { logger, meter }: Telemetry,
): Promise<Authenticate> {
  const auth = await getClusterAuth(config);
  const logThrottle = new Throttle({ maxFailures: 1, windowMs: 60_000 }, runtime.clock);
  return (metadata, peer) => {
    const token = metadata[MEMBER_HEADER];
    if (!auth.requiresToken() || auth.verify(token)) return undefined;
    const why =
      token === undefined
        ? "this port serves cluster members only: they need the same cluster_auth.secret"
        : "invalid member token: cluster_auth.secret differs, or the clocks do by over 10 minutes";
    meter.count("lokits_auth_failures_total", 1, { kind: "member" });
    // Only a peer's first failure in each minute is logged.
    if (logThrottle.recordFailure(peer) === 1)
      logger.log("warn", "gRPC call refused", { peer, why });
    return why;
  };
}

export async function readGrpcServerTls(config: Config) {
  const block = "server.grpc_tls_config";
  const readPem = async (name: string) => {
    const file = config.text(`${block}.${name}_file`);
    const text = config.text(`${block}.${name}`);
    if (file !== "") return readFile(file);
    return text === "" ? undefined : new TextEncoder().encode(text);
  };
  const [cert, key, ca] = await Promise.all(["cert", "key", "client_ca"].map(readPem));
  const requiresClientCert = hasGrpcMtls(config);
  // Incomplete TLS settings must not leave the port unprotected.
  if (requiresClientCert && ca === undefined)
    throw new Error(`${block}: client_auth_type needs client_ca_file`);
  if ((requiresClientCert || cert || key) && !(cert && key))
    throw new Error(`${block} needs both cert_file and key_file`);
  const clientCa = requiresClientCert ? ca : undefined;
  if (cert === undefined || key === undefined) return undefined;
  const minVersion = toOpenSslVersion(config.text("server.tls_min_version"));
  const ciphers = tlsCiphers(config.text("server.tls_cipher_suites"))?.join(":");
  return { cert, key, clientCa, minVersion, ciphers };
}

/**
 * Creates a dialer from the configuration block at the given path, such as
 * `ingester_client.grpc_client_config`.
 */
export async function createGrpcDialer(
  config: Config,
  clientBlock: string,
  memory: MemoryHolder | undefined,
): Promise<RpcDialer> {
  const text = (key: string) => config.text(`${clientBlock}.${key}`);
  // Imported lazily, so that a standalone process does not load gRPC.
  const { GrpcDialer } = await import("../../../adapters/cluster/grpc/dialer.ts");
  return new GrpcDialer({
    maxReceiveBytes: config.number(`${clientBlock}.max_recv_msg_size`),
    maxSendBytes: config.number(`${clientBlock}.max_send_msg_size`),
    compression: text("grpc_compression") === "gzip" ? "gzip" : "none",
    tls: await readGrpcClientTls(config, clientBlock),
    headers: (await getClusterAuth(config)).headers,
    memory,
  });
}

/** Reads a gRPC client's TLS settings. Returns undefined if `tls_enabled` is off. */
export async function readGrpcClientTls(config: Config, clientBlock: string) {
  const tls = readClientTls(config, clientBlock);
  if (tls === undefined) return undefined;
  const { ca, cert, key } = tls;
  if (ca === undefined) await loadSystemCaCertificates();
  return { ca, cert, key, serverName: tls.servername, skipVerify: !tls.rejectUnauthorized };
}

/** Returns the DNS and gRPC access of the roles. */
export function createNetworkPorts({ config, memory }: RoleContext): NetworkPorts {
  return {
    resolver: systemResolver,
    openDialer: (clientBlock) => createGrpcDialer(config, clientBlock, memory.holder("grpc")),
  };
}
