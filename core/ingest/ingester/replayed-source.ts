/** Delays queries until the WAL is replayed, since earlier results would silently lack lines. */
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";

export function afterReplay(source: LogSource, replayed: Promise<void>): LogSource {
  return wrapSource(async (read, { signal }) => {
    await (signal === undefined ? replayed : unlessAborted(signal, replayed));
    signal?.throwIfAborted();
    return await read(source);
  });
}
