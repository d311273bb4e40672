/**
 * Checks for `lokits doctor` whether the configured services can be reached: other cluster
 * components, memcached servers and the OpenID Connect provider.
 */

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connectMemcached } from "../../../adapters/memcached/server-connection.ts";
import type { Config } from "../../../core/config/config.ts";
import { KEYS } from "../../../core/config/keys.ts";
import { acceptsOidc } from "../../../core/config/validate-auth.ts";
import { splitEntries, splitHost } from "../../../core/lib/net/discovery.ts";
import { isBolt, type Schema } from "../../../core/model/schema.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { addressLookup } from "../../platform/address-lookup.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { readClientTls } from "../../platform/client-tls.ts";
import { openOidc } from "../../server/auth/oidc.ts";
import { MEMCACHED_PORT, readMemcachedAddresses } from "../../server/storage/caches.ts";
import { ok, type Probe } from "./probe.ts";

/** Settings that hold gRPC addresses. */
const GRPC_PEERS = [
  "frontend.scheduler_address",
  "frontend_worker.scheduler_address",
  "frontend_worker.frontend_address",
  "ruler.evaluation.query_frontend.address",
  "common.compactor_grpc_address",
];
/**
 * Settings that hold HTTP URLs. They are checked only by opening a TCP connection, because a
 * request could trigger a webhook.
 */
const HTTP_PEERS = [
  "common.compactor_address",
  "frontend.downstream_url",
  "frontend.tail_proxy_url",
  "ruler.webhook_url",
];

export function peerProbes(config: Config, schema: Schema): Probe[] {
  // Helm charts configure both index shippers, but only the one of the newest schema period is
  // used.
  const shipper = isBolt(schema.at(-1)) ? "boltdb_shipper" : "tsdb_shipper";
  const grpcPeers = [
    ...GRPC_PEERS,
    `storage_config.${shipper}.index_gateway_client.server_address`,
  ];
  // The address is computed inside the probe, so that a malformed URL becomes a finding.
  const probe = (key: string, getAddress: () => string): Probe => ({
    check: "peer",
    subject: key,
    fix: "correct the address, or start that service",
    run: async (signal) => {
      const addresses = await addressLookup(getAddress(), NOOP_LOGGER)();
      await reachAny(addresses, async (address) => {
        // The address should include a port, so the default port 0 is only a placeholder.
        await once(closeOnAbort(signal, connect(splitHost(address, 0))), "connect");
      });
      return [ok(`${getAddress()} accepts connections`)];
    },
  });
  return [
    ...grpcPeers.flatMap((key) =>
      splitEntries(config.text(key)).map((name) => probe(key, () => name)),
    ),
    ...HTTP_PEERS.filter((key) => config.text(key) !== "").map((key) =>
      probe(key, () => hostAndPort(config.text(key))),
    ),
  ];
}

export function cacheProbes(config: Config): Probe[] {
  const suffix = ".memcached_client.addresses";
  // Find the configuration block of each cache, except those that lokits ignores.
  const blocks = [...KEYS.keys()]
    .filter((key) => key.endsWith(suffix) && KEYS.get(key)?.metadata.ignored === undefined)
    .map((key) => key.slice(0, -suffix.length));
  return blocks.flatMap((block) =>
    splitEntries(readMemcachedAddresses(config, block)).map(
      (name): Probe => ({
        check: "cache",
        subject: block,
        fix: `correct the address or the TLS settings in ${block}.memcached_client, or start memcached at ${name}`,
        run: async (signal) => {
          const tls = readClientTls(config, `${block}.memcached_client`);
          if (tls !== undefined) await loadSystemCaCertificates();
          const lookUpAddresses = addressLookup(name, NOOP_LOGGER, MEMCACHED_PORT);
          await reachAny(await lookUpAddresses(), async (address) => {
            const socket = connectMemcached({ ...splitHost(address, 0), tls });
            await assertMemcached(closeOnAbort(signal, socket), address);
          });
          return [ok(`memcached responds at ${name}`)];
        },
      }),
    ),
  );
}

/** Probes with `get`, which memcached proxies also support. */
async function assertMemcached(socket: Socket, address: string): Promise<void> {
  socket.write("get lokits-doctor\r\n");
  const [response] = await Promise.race([once(socket, "data"), once(socket, "close")]);
  if (!/^(END|VALUE)/.test(String(response)))
    throw new Error(`${address} is not a memcached server`);
}

/**
 * Succeeds if at least one address is reachable. A host may resolve to both IPv4 and IPv6 while its
 * server listens on only one of them.
 */
async function reachAny(
  addresses: readonly string[],
  reach: (address: string) => Promise<void>,
): Promise<void> {
  await Promise.any(addresses.map(reach)).catch((error: AggregateError) =>
    Promise.reject(error.errors[0]),
  );
}

function closeOnAbort(signal: AbortSignal, socket: Socket): Socket {
  signal.addEventListener("abort", () => socket.destroy());
  return socket.on("error", () => {});
}

function hostAndPort(address: string): string {
  const { hostname, port, protocol } = new URL(
    address.includes("://") ? address : `http://${address}`,
  );
  return `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
}

/** Checks that the identity provider's metadata can be loaded, as the first login requires. */
export function oidcProbes(config: Config): Probe[] {
  if (!acceptsOidc(config)) return [];
  const run = async () => {
    const oidc = (await openOidc(config))!;
    await oidc.getClient();
    return [ok(`the provider responds; it must allow the redirect URI ${oidc.uiUrl}auth/callback`)];
  };
  const fix = "set auth.oidc.issuer to the issuer in the provider's OpenID configuration";
  return [{ check: "oidc", subject: config.text("auth.oidc.issuer"), fix, run }];
}
