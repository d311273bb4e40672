/**
 * Gives access to the hash rings and to this process's lifecyclers. A lifecycler registers the
 * process in one ring and sends its heartbeats.
 */

import { hostname } from "node:os";
import { Lifecycler } from "../../../core/cluster/ring/lifecycler.ts";
import { MemoryRingStore } from "../../../core/cluster/ring/memory-store.ts";
import { StoredRing } from "../../../core/cluster/ring/ring.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Ring, RingMembers, RingName, RingStore } from "../../../core/ports/ring.ts";
import {
  findRingBackend,
  type RingConfig,
  ringConfig,
  type SelfConfig,
} from "../../../core/server/settings/ring-settings.ts";
import { runtime } from "../../platform/runtime.ts";
import { findInterfaceAddress, formatHostPort } from "./member-address.ts";
import type { PeerHistory } from "./peer-history.ts";
import { openTokensFile } from "./tokens-file.ts";

export interface Rings {
  /** Whether other processes can join the rings. */
  readonly isShared: boolean;
  readonly store: RingStore;
  /**
   * Tracks whether this ingester has had peers. Undefined unless the process is an ingester in a
   * shared ring.
   */
  readonly history: PeerHistory | undefined;
  config(name: RingName): RingConfig;
  ring(name: RingName): Ring;
  /** Returns all stored members, healthy or not. */
  members(name: RingName): RingMembers;
  /**
   * Returns this process's lifecycler for a ring, creating it on first use. The process enters the
   * ring only when `join()` is called.
   */
  lifecycler(name: RingName): Lifecycler;
  /** Returns the lifecyclers created so far. */
  lifecyclers(): ReadonlyMap<RingName, Lifecycler>;
}

/**
 * Creates the ring accessors. If no shared store is given, the rings are kept in memory and this
 * process is their only member.
 */
export function openRings(
  config: Config,
  shared: RingStore | undefined,
  logger: Logger,
  history?: PeerHistory,
): Rings {
  const { clock, random } = runtime;
  const store = shared ?? new MemoryRingStore();
  const lifecyclers = new Map<RingName, Lifecycler>();
  return {
    isShared: shared !== undefined,
    store,
    history,
    config: (name) => ringConfig(config, name),
    members: (name) => store.read(ringConfig(config, name).key),
    ring: (name) => {
      const { key, lookup: settings } = ringConfig(config, name);
      return new StoredRing({
        store,
        key,
        clock,
        settings,
        history: name === "ingester" ? history : undefined,
      });
    },
    lifecycler: (name) => {
      const existing = lifecyclers.get(name);
      if (existing !== undefined) return existing;
      const { key, self, lifecycler: settings, tokensFile: file } = ringConfig(config, name);
      const lifecycler = new Lifecycler({
        store,
        key,
        settings,
        clock,
        random,
        logger,
        self: resolveIdentity(self, config.number("server.grpc_listen_port")),
        tokensFile: file === "" ? undefined : openTokensFile(file, logger),
      });
      lifecyclers.set(name, lifecycler);
      return lifecycler;
    },
    lifecyclers: () => lifecyclers,
  };
}

/**
 * Whether the ingester ring is stored in memberlist, Consul or etcd, so that other processes can
 * join it.
 */
export function sharesRings(config: Config): boolean {
  return findRingBackend(config, "ingester") !== undefined;
}

function resolveIdentity({ id, host, port, zone, interfaces }: SelfConfig, grpcPort: number) {
  return {
    id: id || hostname(),
    address: formatHostPort(host || findInterfaceAddress(interfaces), port || grpcPort),
    zone,
  };
}
