/**
 * Connects to the key-value stores through which processes share their rings, the member lists of
 * each role. Each ring's `kvstore` block selects memberlist (gossip), Consul or etcd.
 */

import { consulKeyValue } from "../../../adapters/cluster/consul/consul.ts";
import { etcdKeyValue } from "../../../core/cluster/ring/etcd.ts";
import { KvRingStore } from "../../../core/cluster/ring/kv-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { KeyValueStore } from "../../../core/ports/key-value.ts";
import { RING_KEYS, type RingName, type RingStore } from "../../../core/ports/ring.ts";
import { findRingBackend, ringKey } from "../../../core/server/settings/ring-settings.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { systemFetch } from "../../platform/network.ts";
import { meteredConsul } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { readTextFileSync } from "../../platform/text-file.ts";
import { type Gossip, type GossipDeps, openGossip } from "./gossip.ts";
import { readGrpcClientTls } from "./grpc.ts";

export interface RingStores {
  /** Routes each ring key to its store. */
  readonly store: RingStore;
  readonly gossip: Gossip | undefined;
  close(): Promise<void>;
}

const ETCD_MESSAGE_LIMITS = { maxReceiveBytes: 16 << 20, maxSendBytes: 16 << 20 };

/**
 * Opens the stores of all rings. Call this only if the rings are shared with other processes.
 * Throws if the ingester ring's store is unreachable.
 */
export async function openRingStores(config: Config, deps: GossipDeps): Promise<RingStores> {
  const { clock, random } = runtime;
  // The stores have their own signal because members leave the rings after the module's signal
  // aborts.
  const shutdown = new AbortController();
  const stores = new Map<string, RingStore>();
  let gossip: Gossip | undefined;
  for (const name of Object.keys(RING_KEYS) as RingName[]) {
    const { store, block } = findRingBackend(config, name)!;
    if (store === "memberlist") {
      gossip ??= await openGossip(config, deps);
      stores.set(ringKey(config, name), gossip.store);
    } else {
      const client = await openConsulOrEtcd(config, block, shutdown.signal, store);
      const server = store === "consul" ? meteredConsul(client, name, deps.meter) : client;
      stores.set(ringKey(config, name), new KvRingStore({ ...deps, server, clock, random }));
    }
  }
  const store: RingStore = {
    read: (key) => stores.get(key)!.read(key),
    update: (key, change) => stores.get(key)!.update(key, change),
    watch: (key, changed) => stores.get(key)!.watch(key, changed),
  };
  // This update changes nothing. It checks that the store is reachable.
  await store.update(ringKey(config, "ingester"), () => undefined);
  const close = async () => {
    shutdown.abort();
    await gossip?.close();
  };
  return { store, gossip, close };
}

/**
 * Opens the Consul or etcd client that a `kvstore` block configures. Aborting the signal closes its
 * connections.
 */
export async function openConsulOrEtcd(
  config: Config,
  block: string,
  signal: AbortSignal,
  store: string,
): Promise<KeyValueStore> {
  return store === "etcd" ? await openEtcd(config, block, signal) : openConsul(config, block);
}

/** Reads the ACL token from the environment variables that Consul's own clients use. */
function consulToken(
  { CONSUL_HTTP_TOKEN_FILE: file, CONSUL_HTTP_TOKEN: token } = process.env,
): string {
  return (file && readTextFileSync(file).trim()) || token || "";
}

function openConsul(config: Config, block: string): KeyValueStore {
  return consulKeyValue({
    host: config.text(`${block}.consul.host`),
    token: config.text(`${block}.consul.acl_token`) || consulToken(),
    fetch: systemFetch,
    timeoutMs: config.ms(`${block}.consul.http_client_timeout`),
    isConsistent: config.bool(`${block}.consul.consistent_reads`),
  });
}

async function openEtcd(
  config: Config,
  block: string,
  signal: AbortSignal,
): Promise<KeyValueStore> {
  const { GrpcDialer } = await import("../../../adapters/cluster/grpc/dialer.ts");
  const tls = await readGrpcClientTls(config, `${block}.etcd`);
  const endpoints = config.list(`${block}.etcd.endpoints`);
  if (tls === undefined) for (const url of endpoints) await loadSystemCaCertificates(url);
  const peers = endpoints.map((url) => {
    // An https endpoint uses TLS with default settings even if `tls_enabled` is off.
    const options = { ...ETCD_MESSAGE_LIMITS, tls: url.startsWith("https://") ? (tls ?? {}) : tls };
    const peer = new GrpcDialer(options).connect(url.replaceAll(/^https?:\/\/|\/$/g, ""));
    signal.addEventListener("abort", () => peer.close(), { once: true });
    return peer;
  });
  return etcdKeyValue({
    peers,
    name: config.text(`${block}.etcd.username`),
    password: config.text(`${block}.etcd.password`),
    timeoutMs: config.ms(`${block}.etcd.dial_timeout`),
  });
}
