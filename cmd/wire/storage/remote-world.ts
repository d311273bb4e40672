/** What every object store client gets from this process. */

import { nativeDigests } from "../../../adapters/bun/digests.ts";
import type { RemoteWorld } from "../../../core/remote/open.ts";
import { systemFetch } from "../../common/network.ts";
import { runtime } from "../runtime.ts";
import { observed } from "../telemetry/observed.ts";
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
