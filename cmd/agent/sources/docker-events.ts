/** Follows Docker's events, so that a container is found even if it runs for only a moment. */
import type { DockerApi } from "./docker-api.ts";
import { runWithBackoff, type SourceDeps } from "./source.ts";

const FILTERS = JSON.stringify({
  type: ["container"],
  event: ["start", "die", "rename", "destroy"],
});
/** Events that come closer together than this cause one refresh. */
const MIN_INTERVAL_MS = 100;
/** A proxy may hold events back, so they are not trusted for ever. */
const MAX_SKIPPED_REFRESHES = 6;

export class DockerEvents {
  /** The stopped containers that were read to their end, and have had no event since. */
  readonly #unchanged = new Set<string>();
  readonly #deps: SourceDeps;
  #isConnected = false;
  #needsRefresh = false;
  #changed = new AbortController();

  constructor(deps: SourceDeps) {
    this.#deps = deps;
  }

  /** Failures are not reported: without events, the regular refreshes still find containers. */
  run(getApi: () => DockerApi, signal: AbortSignal): Promise<void> {
    const follow = async () => {
      try {
        const response = await getApi().open(
          `/events?filters=${encodeURIComponent(FILTERS)}`,
          signal,
        );
        this.#isConnected = true;
        this.#changed.abort();
        let previousEnd = "";
        for await (const chunk of response) {
          // Only the IDs matter, and one may span two chunks.
          const text = previousEnd + chunk;
          for (const [id] of text.matchAll(/[\da-f]{64}/g)) this.#unchanged.delete(id);
          previousEnd = text.slice(-64);
          this.#changed.abort();
        }
      } finally {
        this.#isConnected = false;
        this.#unchanged.clear();
      }
    };
    return runWithBackoff(follow, this.#deps, { signal, onError: () => {} });
  }

  /** Asks for a refresh at the regular interval, even if no event comes. */
  requestRefresh(): void {
    this.#needsRefresh = true;
  }

  /** Returns at the next event, or after `ms` unless the events show that nothing has changed. */
  async waitForChange(ms: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const changed = AbortSignal.any([signal, this.#changed.signal]);
    await clock.sleep(Math.min(ms, MIN_INTERVAL_MS), signal);
    for (let skipped = 0; skipped < MAX_SKIPPED_REFRESHES; skipped++) {
      await clock.sleep(ms - MIN_INTERVAL_MS, changed);
      if (!this.#isConnected || this.#needsRefresh) break;
    }
    this.#needsRefresh = false;
    this.#changed = new AbortController();
  }

  /** Calls `isFullyRead` unless it returned true before, and the container has had no event since. */
  async checkIfChanged(id: string, isFullyRead: () => Promise<boolean>): Promise<void> {
    if (this.#unchanged.has(id)) return;
    // An event during the check must remove the ID, so it is added first.
    if (this.#isConnected) this.#unchanged.add(id);
    if (!(await isFullyRead())) this.#unchanged.delete(id);
  }
}
