/** What every object store client gets from this process. */

import { nativeDigests } from "../../adapters/runtime/bun/digests.ts";
import type { RemoteWorld } from "../../core/storage/objstore/open.ts";
import { systemFetch } from "../platform/network.ts";
import { runtime } from "../platform/runtime.ts";
import { observed } from "./observed.ts";
import type { Told } from "./remote-opener.ts";

export function remoteWorld(kind: Parameters<typeof observed>[0], told: Told) {
  const { clock, random } = runtime;
  return {
    clock,
    random,
    fetch: systemFetch,
    digests: nativeDigests,
    ...observed(kind, told),
    ...(told.triesMax !== undefined && { triesMax: told.triesMax }),
  } satisfies RemoteWorld;
}
