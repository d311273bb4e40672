/** Where the rings of a cluster are kept: each in memberlist, Consul or etcd, as its `kvstore` says. */

import { readFileSync } from "node:fs";
import { consulKeyValue } from "../../../adapters/cluster/consul/consul.ts";
import { DeferredRingStore } from "../../../core/cluster/ring/deferred-store.ts";
import { etcdKeyValue } from "../../../core/cluster/ring/etcd.ts";
import { KvRingStore } from "../../../core/cluster/ring/kv-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { KeyValueStore } from "../../../core/ports/key-value.ts";
import { RING_KEYS, type RingName, type RingStore } from "../../../core/ports/ring.ts";
import { ringHome, ringKey } from "../../../core/server/settings/ring-settings.ts";
import { trustSystemAuthorities } from "../../platform/ca-certificates.ts";
import { systemFetch } from "../../platform/network.ts";
import { meteredConsul } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Gossip, type GossipTold, openGossip } from "./gossip.ts";
import { clientTls } from "./grpc.ts";

export interface RingStores {
  /** All of them as one. */
  readonly store: RingStore;
  readonly gossip: Gossip | undefined;
  close(): Promise<void>;
}

const MESSAGE_BYTES = { receiveBytesMax: 16 << 20, sendBytesMax: 16 << 20 };

/** For a process that shares its rings. Throws when the server of the ingesters' ring does not answer, unless `mayStartAlone`. */
export async function openRingStores(
  config: Config,
  told: GossipTold,
  mayStartAlone = false,
): Promise<RingStores> {
  const { clock, random } = runtime;
  // Places are left after the signal of the part has ended.
  const ending = new AbortController();
  const stores = new Map<string, RingStore>();
  let gossip: Gossip | undefined;
  for (const name of Object.keys(RING_KEYS) as RingName[]) {
    const { store, block } = ringHome(config, name)!;
    if (store === "memberlist") {
      gossip ??= await openGossip(config, told);
      stores.set(ringKey(config, name), gossip.rings);
    } else {
      const client = await openKeyValue(config, block, ending.signal, store);
      const server = store === "consul" ? meteredConsul(client, name, told.meter) : client;
      stores.set(ringKey(config, name), new KvRingStore({ ...told, server, clock, random }));
    }
  }
  const store: RingStore = {
    read: (key) => stores.get(key)!.read(key),
    update: (key, change) => stores.get(key)!.update(key, change),
    watch: (key, changed) => stores.get(key)!.watch(key, changed),
  };
  await store
    .update(ringKey(config, "ingester"), () => undefined)
    .catch((err) => {
      if (!mayStartAlone) throw err;
      told.journal.log("warn", "the ring's store does not answer: serving alone until it does", {
        err,
        hint: "a single process needs none: set kvstore.store to inmemory",
      });
      for (const [key, each] of stores) {
        if (each instanceof KvRingStore)
          stores.set(key, new DeferredRingStore(each, clock, told.signal));
      }
    });
  const close = async () => {
    ending.abort();
    await gossip?.close();
  };
  return { store, gossip, close };
}

/** The Consul or etcd of a `kvstore` block. The signal closes its connections. */
export async function openKeyValue(
  config: Config,
  block: string,
  signal: AbortSignal,
  store: string,
): Promise<KeyValueStore> {
  return store === "etcd" ? await etcdOf(config, block, signal) : consulOf(config, block);
}

/** As Consul's own clients find it. */
function consulToken(
  { CONSUL_HTTP_TOKEN_FILE: file, CONSUL_HTTP_TOKEN: token } = process.env,
): string {
  return (file && readFileSync(file, "utf8").trim()) || token || "";
}

function consulOf(config: Config, block: string): KeyValueStore {
  return consulKeyValue({
    host: config.text(`${block}.consul.host`),
    token: config.text(`${block}.consul.acl_token`) || consulToken(),
    fetch: systemFetch,
    timeoutMs: config.ms(`${block}.consul.http_client_timeout`),
    isConsistent: config.bool(`${block}.consul.consistent_reads`),
  });
}

async function etcdOf(config: Config, block: string, signal: AbortSignal): Promise<KeyValueStore> {
  const { GrpcDialer } = await import("../../../adapters/cluster/grpc/dialer.ts");
  const tls = await clientTls(config, `${block}.etcd`);
  const endpoints = config.list(`${block}.etcd.endpoints`);
  if (tls === undefined) for (const url of endpoints) await trustSystemAuthorities(url);
  const peers = endpoints.map((url) => {
    const manner = { ...MESSAGE_BYTES, tls: url.startsWith("https://") ? (tls ?? {}) : tls };
    const peer = new GrpcDialer(manner).connect(url.replaceAll(/^https?:\/\/|\/$/g, ""));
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
