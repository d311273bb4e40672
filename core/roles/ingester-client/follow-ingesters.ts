/** Lines as they come in at the ingesters of a ring, each once although several tell of it. */

import { fromUtf8 } from "../../bytes/text.ts";
import { pairsOf, textsOf } from "../../chunk/same-entry.ts";
import { pickRows } from "../../chunk/sort.ts";
import { printMatchers } from "../../labels/matcher.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import { WaitingLines } from "../../model/waiting-lines.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Ring } from "../../ports/ring.ts";
import type { Follower } from "../../query/tail.ts";
import { QUERIER } from "../../rpc/methods.ts";
import type { PeerPool } from "../../rpc/peer-pool.ts";
import { asTenant } from "../caller.ts";
import { KnownStreams } from "./known-streams.ts";
import { sentStreams } from "./sent-streams.ts";

export interface FollowParts {
  readonly ring: Ring;
  readonly peers: PeerPool;
  readonly clock: Clock;
}

/** How often ingesters are looked for that have come since. */
const LOOK_MS = 5000;
/** How long after the first telling another ingester may tell of a line. */
const SEEN_MS = 30_000;

export function followIngesters(
  parts: FollowParts,
): (tenant: Tenant, matchers: readonly Matcher[]) => Follower {
  return (tenant, matchers) => new IngestersFollower(parts, tenant, matchers);
}

class IngestersFollower extends WaitingLines implements Follower {
  readonly #parts: FollowParts;
  readonly #tenant: Tenant;
  readonly #request: Uint8Array;
  readonly #closing = new AbortController();
  readonly #open = new Set<string>();
  readonly #known = new KnownStreams();
  /** Lines that were told of, by when. */
  readonly #seen = new Map<string, number>();

  constructor(parts: FollowParts, tenant: Tenant, matchers: readonly Matcher[]) {
    super();
    this.#parts = parts;
    this.#tenant = tenant;
    // Only lines from now on: the past is asked for by itself.
    const start = parts.clock.now();
    this.#request = QUERIER.tail.request.encode({ query: printMatchers(matchers), start });
    void this.#look();
  }

  close(): void {
    this.#closing.abort(new Error("nobody follows any more"));
  }

  async #look(): Promise<void> {
    const { ring, clock } = this.#parts;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      for (const { address } of ring.healthy("read")) {
        if (!this.#open.has(address)) void this.#follow(address);
      }
      await clock.sleep(LOOK_MS, signal);
      const old = clock.ticksMs() - SEEN_MS;
      for (const [line, toldMs] of this.#seen) {
        if (toldMs > old) break;
        this.#seen.delete(line);
      }
    }
  }

  /** One that ends is followed again with the next look. */
  async #follow(address: string): Promise<void> {
    this.#open.add(address);
    const peer = this.#parts.peers.at(address);
    const options = asTenant(this.#tenant, { signal: this.#closing.signal });
    try {
      for await (const message of peer.stream(QUERIER.tail.path, once(this.#request), options)) {
        this.#offer(message);
      }
    } catch {
      // The others have its lines.
    } finally {
      this.#open.delete(address);
    }
  }

  #offer(message: Uint8Array): void {
    for (const { stream, block } of sentStreams(message, this.#known)) {
      const fresh = this.#unseen(stream, block);
      if (fresh !== undefined) this.add({ stream, block: fresh }, message.length);
    }
  }

  #unseen({ fingerprint }: StreamId, rows: Block): Block | undefined {
    const now = this.#parts.clock.ticksMs();
    const fresh: number[] = [];
    for (let row = 0; row < rows.rows; row++) {
      const line = fromUtf8(rows.text, rows.starts[row]!, rows.ends[row]!);
      const metadata = textsOf(pairsOf(rows.metadata, row)).toSorted();
      const key = `${rows.times[row]} ${fingerprint} ${metadata} ${line}`;
      if (this.#seen.has(key)) continue;
      this.#seen.set(key, now);
      fresh.push(row);
    }
    if (fresh.length === rows.rows) return rows;
    return fresh.length === 0 ? undefined : pickRows(rows, Uint32Array.from(fresh));
  }
}

async function* once<T>(value: T): AsyncGenerator<T> {
  yield value;
}
