/** What every object store client gets from this process. */

import { nativeDigests } from "../../adapters/runtime/bun/digests.ts";
import type { RemoteWorld } from "../../core/storage/objstore/open.ts";
import { systemFetch } from "../platform/network.ts";
import { runtime } from "../platform/runtime.ts";
import type { Told } from "./remote-opener.ts";
import { createStoreTelemetry } from "./store-telemetry.ts";

export function remoteWorld(kind: Parameters<typeof createStoreTelemetry>[0], told: Told) {
  const { clock, random } = runtime;
  return {
    clock,
    random,
    fetch: systemFetch,
    digests: nativeDigests,
    ...createStoreTelemetry(kind, told),
    ...(told.triesMax !== undefined && { triesMax: told.triesMax }),
  } satisfies RemoteWorld;
}
