/**
 * This process as a member of a ring: it joins with tokens, gives signs of life, and leaves.
 *
 *   absent ─→ PENDING ─→ ACTIVE ─→ LEAVING ─→ absent
 *                 └─→ JOINING ─↗     (only to look whether somebody took the same tokens)
 *
 * After a crash its entry is still there, and it goes on with the tokens that stand in it.
 */
import type { Clock, Random } from "../ports/clock.ts";
import type { Journal } from "../ports/journal.ts";
import type {
  InstanceState,
  RingInstance,
  RingMembers,
  RingPlace,
  RingSelf,
  RingStore,
} from "../ports/ring.ts";
import { tokensFor } from "./new-tokens.ts";

export interface LifecyclerSettings {
  readonly tokenCount: number;
  readonly heartbeatPeriodMs: number;
  /** How long it waits before it takes tokens. */
  readonly joinAfterMs: number;
  /** How long it watches for others with the same tokens; 0 for not at all. */
  readonly observePeriodMs: number;
  /** Whether its entry goes when it leaves. If not it stays there as LEAVING, with its tokens. */
  readonly unregisters: boolean;
  /** Others that have been silent for so long are taken out of the ring; undefined for never. */
  readonly forgetAfterMs: number | undefined;
}

export const DEFAULT_LIFECYCLER: LifecyclerSettings = {
  tokenCount: 1,
  heartbeatPeriodMs: 5000,
  joinAfterMs: 0,
  observePeriodMs: 0,
  unregisters: true,
  forgetAfterMs: undefined,
};

/** Where tokens outlive a process whose entry in the ring does not. */
export interface TokensFile {
  read(): Promise<readonly number[]>;
  write(tokens: readonly number[]): Promise<void>;
}

export interface LifecyclerParts {
  readonly store: RingStore;
  /** In the store, prefix and all. */
  readonly key: string;
  readonly self: RingSelf;
  readonly settings: LifecyclerSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly tokensFile?: TokensFile | undefined;
}

export class Lifecycler implements RingPlace {
  readonly #parts: LifecyclerParts;
  readonly #end = new AbortController();
  #beats: Promise<void> = Promise.resolve();
  #state: InstanceState = "PENDING";
  #tokens: readonly number[] = [];
  /** Heartbeats that found another address in our entry. */
  #overwritten = 0;

  constructor(parts: LifecyclerParts) {
    this.#parts = parts;
  }

  get id(): string {
    return this.#parts.self.id;
  }

  get instance(): RingInstance | undefined {
    const { store, key, self } = this.#parts;
    return store.read(key).get(self.id);
  }

  /** Resolves when it is ACTIVE, or when it is told to leave before that. */
  async join(): Promise<void> {
    const { settings, clock, journal, key, tokensFile } = this.#parts;
    const stored = (await tokensFile?.read()) ?? [];
    await this.#register(stored);
    this.#beats = this.#beat();
    const { signal } = this.#end;
    if (this.#state === "PENDING") {
      await clock.sleep(settings.joinAfterMs, signal);
      if (signal.aborted) return;
      journal.log(
        settings.joinAfterMs > 0 ? "info" : "debug",
        "auto-joining cluster after timeout",
        { ring: key },
      );
      await this.#takeTokens(settings.observePeriodMs > 0 ? "JOINING" : "ACTIVE");
    }
    while (this.#state === "JOINING") {
      await clock.sleep(settings.observePeriodMs, signal);
      if (signal.aborted) return;
      const before = this.#tokens;
      await this.#takeTokens("JOINING");
      if (before.every((token) => this.#tokens.includes(token))) await this.changeState("ACTIVE");
    }
    await tokensFile?.write(this.#tokens);
  }

  /** Who has left stays out. */
  async changeState(state: InstanceState): Promise<void> {
    if (this.#end.signal.aborted) return;
    this.#state = state;
    await this.#put((members) => this.#entry(members));
  }

  /** May be called without having joined, and again. The next process has other tokens if these are not to be kept. */
  async leave({ keepsTokens = true } = {}): Promise<void> {
    const { store, key, self, settings, tokensFile } = this.#parts;
    this.#end.abort();
    await this.#beats;
    if (!keepsTokens) await tokensFile?.write([]);
    if (!settings.unregisters && keepsTokens) return;
    await store.update(key, (members) => without(members, [self.id]));
  }

  /** What an earlier process left is taken over. */
  #register(stored: readonly number[]): Promise<void> {
    const { settings } = this.#parts;
    return this.#put((members) => {
      const left = members.get(this.#parts.self.id);
      const kept = left?.state === "JOINING" ? [] : (left?.tokens ?? stored);
      const isBack = kept.length > 0 && (left !== undefined || kept.length >= settings.tokenCount);
      this.#state = isBack ? "ACTIVE" : "PENDING";
      this.#tokens = isBack ? this.#freeTokens(members, kept) : [];
      return this.#entry(members, this.#tokens);
    });
  }

  #takeTokens(state: InstanceState): Promise<void> {
    this.#state = state;
    return this.#put((members) => {
      this.#tokens = this.#freeTokens(members, this.#ownTokens(members));
      return this.#entry(members, this.#tokens);
    });
  }

  #freeTokens(members: RingMembers, kept: readonly number[]): readonly number[] {
    const { self, settings, random } = this.#parts;
    return tokensFor(self.id, members, { kept, count: settings.tokenCount, random });
  }

  async #beat(): Promise<void> {
    const { clock, settings, journal } = this.#parts;
    const { signal } = this.#end;
    if (settings.heartbeatPeriodMs <= 0) return;
    for (;;) {
      await clock.sleep(settings.heartbeatPeriodMs, signal);
      if (signal.aborted) return;
      this.#lookForTwin();
      // Others find this member dead in the end, but a store that is back finds it alive.
      await this.#put((members) => this.#entry(members)).catch((err) =>
        journal.log("warn", "no heartbeat written", { ring: this.#parts.key, err }),
      );
    }
  }

  /** Two processes of one id are one member to all others, as on one machine where the id is the host's name. */
  #lookForTwin(): void {
    const { self, journal, key } = this.#parts;
    const other = this.instance?.address ?? self.address;
    // Once may be the last word of the process before this one.
    if (other === self.address || ++this.#overwritten !== 2) return;
    const text = "another process is in the ring under the same id: give each its own";
    journal.log("warn", text, { ring: key, id: self.id, other });
  }

  async #put(entry: (members: RingMembers) => RingInstance): Promise<void> {
    const { store, key } = this.#parts;
    await store.update(key, (members) => {
      const mine = entry(members);
      const next = new Map(this.#withoutSilent(members)).set(mine.id, mine);
      return next;
    });
  }

  /** Those that the ring has: of a token that two took it leaves one its owner. Ours where it has forgotten us. */
  #ownTokens(members: RingMembers): readonly number[] {
    return members.get(this.#parts.self.id)?.tokens ?? this.#tokens;
  }

  /** Time stands in seconds, and an entry counts as newer only by that: so it never stands still. */
  #entry(members: RingMembers, tokens = this.#ownTokens(members)): RingInstance {
    const { self, clock } = this.#parts;
    const before = members.get(self.id);
    const nowSeconds = Math.floor(clock.nowMs() / 1000);
    return {
      ...self,
      state: this.#state,
      tokens,
      heartbeatSeconds: Math.max(nowSeconds, (before?.heartbeatSeconds ?? 0) + 1),
      registeredSeconds: before?.registeredSeconds || nowSeconds,
    };
  }

  #withoutSilent(members: RingMembers): RingMembers {
    const { settings, clock, self, journal, key } = this.#parts;
    if (settings.forgetAfterMs === undefined) return members;
    const sinceMs = clock.nowMs() - settings.forgetAfterMs;
    const silent = [...members.values()].filter(
      ({ id, heartbeatSeconds }) => id !== self.id && heartbeatSeconds * 1000 < sinceMs,
    );
    for (const { id } of silent)
      journal.log("warn", "forgetting a silent instance", { ring: key, instance: id });
    return silent.length === 0
      ? members
      : without(
          members,
          silent.map(({ id }) => id),
        );
  }
}

/** Takes members out of a ring by hand or by rule. */
export function without(members: RingMembers, ids: readonly string[]): RingMembers {
  return new Map([...members].filter(([id]) => !ids.includes(id)));
}
