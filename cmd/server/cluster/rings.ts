/** The rings of this process: where each is kept, its members as others look them up, and this process's own places. */

import { hostname } from "node:os";
import { Lifecycler } from "../../../core/cluster/ring/lifecycler.ts";
import { MemoryRingStore } from "../../../core/cluster/ring/memory-store.ts";
import { StoredRing } from "../../../core/cluster/ring/ring.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import type { Ring, RingMembers, RingName, RingStore } from "../../../core/ports/ring.ts";
import {
  type RingConfig,
  ringConfig,
  ringHome,
  type SelfConfig,
} from "../../../core/server/settings/ring-settings.ts";
import { runtime } from "../../platform/runtime.ts";
import { firstAddress, joinHost } from "./member-address.ts";
import type { PeerHistory } from "./peer-history.ts";
import { tokensFile } from "./tokens-file.ts";

export interface Rings {
  /** Whether other processes are in them. */
  readonly isShared: boolean;
  readonly store: RingStore;
  /** Defined for an ingester in a shared ring. */
  readonly history: PeerHistory | undefined;
  config(name: RingName): RingConfig;
  ring(name: RingName): Ring;
  /** As they are in the store, whatever their health. */
  members(name: RingName): RingMembers;
  /** This process in a ring; always the same one. It is not there before it joins. */
  place(name: RingName): Lifecycler;
  /** The places that were asked for. */
  places(): ReadonlyMap<RingName, Lifecycler>;
}

/** Without a store that others share this process is alone in each ring. */
export function openRings(
  config: Config,
  shared: RingStore | undefined,
  journal: Journal,
  history?: PeerHistory,
): Rings {
  const { clock, random } = runtime;
  const store = shared ?? new MemoryRingStore();
  const places = new Map<RingName, Lifecycler>();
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
    place: (name) => {
      const known = places.get(name);
      if (known !== undefined) return known;
      const { key, self, life: settings, tokensFile: file } = ringConfig(config, name);
      const place = new Lifecycler({
        store,
        key,
        settings,
        clock,
        random,
        journal,
        self: selfOf(self, config.number("server.grpc_listen_port")),
        tokensFile: file === "" ? undefined : tokensFile(file, journal),
      });
      places.set(name, place);
      return place;
    },
    places: () => places,
  };
}

/** Whether the ingesters' ring is kept where other processes see it. */
export function sharesRings(config: Config): boolean {
  return ringHome(config, "ingester") !== undefined;
}

function selfOf({ id, host, port, zone, interfaces }: SelfConfig, grpcPort: number) {
  return {
    id: id || hostname(),
    address: joinHost(host || firstAddress(interfaces), port || grpcPort),
    zone,
  };
}
