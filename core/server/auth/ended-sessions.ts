/**
 * The sessions that have signed out, whose cookies may have been copied. Each is an empty object
 * `lokits/signed-out/<expiry>_<id>`, so that other replicas and later starts reject it too.
 */
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";

const PREFIX = "lokits/signed-out/";
/** A replica accepts a session for this long after another has ended it. */
const REFRESH_MS = 5000;
const STORE_TIMEOUT_MS = 3000;

export interface EndedSessionsDeps {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class EndedSessions {
  readonly #deps: EndedSessionsDeps;
  readonly #expiryMsById = new Map<string, number>();
  /** The keys that the store has not accepted yet. */
  readonly #unsavedKeys = new Set<string>();
  #hasLoaded = false;
  #refreshAtMs = -Infinity;
  #refreshing: Promise<void> | undefined;

  constructor(deps: EndedSessionsDeps) {
    this.#deps = deps;
  }

  /** In an outage of the store, the last list applies. Throws Unavailable if there is none. */
  async has(id: string): Promise<boolean> {
    if (this.#deps.clock.ticksMs() >= this.#refreshAtMs)
      await (this.#refreshing ??= this.#refresh().finally(() => (this.#refreshing = undefined)));
    if (!this.#hasLoaded)
      throw new Unavailable(`single sign-on needs the object store, to list ${PREFIX}`);
    return this.#expiryMsById.has(id);
  }

  /** If the store fails, the record is written at a later refresh. */
  async add(id: string, expiryMs: number): Promise<void> {
    this.#expiryMsById.set(id, expiryMs);
    this.#unsavedKeys.add(`${PREFIX}${expiryMs}_${id}`);
    await this.#refresh();
  }

  async #refresh(): Promise<void> {
    const { objects, clock, logger } = this.#deps;
    const options = { signal: AbortSignal.timeout(STORE_TIMEOUT_MS), failFast: true };
    const nowMs = clock.nowMs();
    try {
      const expiredKeys: string[] = [];
      for await (const { key } of objects.list(PREFIX, options)) {
        const [expiryMs, id = ""] = key.slice(PREFIX.length).split("_");
        if (Number(expiryMs) < nowMs) expiredKeys.push(key);
        else this.#expiryMsById.set(id, Number(expiryMs));
      }
      this.#hasLoaded = true;
      // Only a sign-out cleans up, so that a server without one never writes.
      if (this.#unsavedKeys.size === 0) return;
      for (const key of this.#unsavedKeys) {
        await objects.put(key, new Uint8Array(), options);
        this.#unsavedKeys.delete(key);
      }
      for (const key of expiredKeys) await objects.delete(key, options);
    } catch (err) {
      logger.log("warn", "failed to share sign-outs through the object store", { err });
    } finally {
      for (const [id, expiryMs] of this.#expiryMsById)
        if (expiryMs < nowMs) this.#expiryMsById.delete(id);
      this.#refreshAtMs = clock.ticksMs() + REFRESH_MS;
    }
  }
}
