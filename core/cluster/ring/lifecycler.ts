/**
 * Manages this process's ring membership: joins with tokens, sends heartbeats and leaves.
 *
 * absent → PENDING → (JOINING →) ACTIVE → LEAVING → absent
 *
 * JOINING is used only to observe token conflicts. After a crash, the process reuses the tokens of
 * its existing entry.
 */
import type { Clock, Random } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type {
  InstanceState,
  RingIdentity,
  RingInstance,
  RingMembers,
  RingStore,
} from "../../ports/ring.ts";

export interface LifecyclerSettings {
  readonly tokenCount: number;
  readonly heartbeatPeriodMs: number;
  /** The delay before claiming tokens. */
  readonly joinAfterMs: number;
  /** How long to watch for token conflicts; 0 disables it. */
  readonly observePeriodMs: number;
  /** Whether to remove the entry on leaving. Otherwise it stays as LEAVING, with its tokens. */
  readonly unregisters: boolean;
  /** Other instances are removed after this long without a heartbeat; undefined for never. */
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

/** Persists tokens across restarts that remove the ring entry. */
export interface TokensFile {
  read(): Promise<readonly number[]>;
  write(tokens: readonly number[]): Promise<void>;
}

export interface LifecyclerDeps {
  readonly store: RingStore;
  /** The ring's key in the store, including the prefix. */
  readonly key: string;
  readonly self: RingIdentity;
  readonly settings: LifecyclerSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly tokensFile?: TokensFile | undefined;
}

export class Lifecycler {
  readonly #deps: LifecyclerDeps;
  readonly #controller = new AbortController();
  #heartbeatLoop: Promise<void> = Promise.resolve();
  #state: InstanceState = "PENDING";
  #tokens: readonly number[] = [];
  /** Counts the heartbeats that found another process's address in this instance's entry. */
  #addressMismatches = 0;

  constructor(deps: LifecyclerDeps) {
    this.#deps = deps;
  }

  get id(): string {
    return this.#deps.self.id;
  }

  get identity(): RingIdentity {
    return this.#deps.self;
  }

  /** Its current entry in the ring; undefined if it is not registered. */
  get instance(): RingInstance | undefined {
    const { store, key, self } = this.#deps;
    return store.read(key).get(self.id);
  }

  /** Resolves when the instance is ACTIVE, or if `leave` is called first. */
  async join(): Promise<void> {
    const { settings, clock, logger, key, tokensFile } = this.#deps;
    const stored = (await tokensFile?.read()) ?? [];
    await this.#register(stored);
    this.#heartbeatLoop = this.#runHeartbeats();
    const { signal } = this.#controller;
    if (this.#state === "PENDING") {
      await clock.sleep(settings.joinAfterMs, signal);
      if (signal.aborted) return;
      logger.log(
        settings.joinAfterMs > 0 ? "info" : "debug",
        "auto-joining cluster after timeout",
        { ring: key },
      );
      await this.#claimTokens(settings.observePeriodMs > 0 ? "JOINING" : "ACTIVE");
    }
    while (this.#state === "JOINING") {
      await clock.sleep(settings.observePeriodMs, signal);
      if (signal.aborted) return;
      const before = this.#tokens;
      await this.#claimTokens("JOINING");
      // If no token had to be replaced, the observe period passed without a conflict.
      if (before.every((token) => this.#tokens.includes(token))) await this.changeState("ACTIVE");
    }
    await tokensFile?.write(this.#tokens);
  }

  /** Resolves when the change has begun to propagate. Does nothing after `leave`. */
  async changeState(state: InstanceState): Promise<void> {
    if (this.#controller.signal.aborted) return;
    this.#state = state;
    await this.#writeEntry((members) => this.#buildEntry(members));
  }

  /**
   * Stops the heartbeats and, if `settings.unregisters` is true, removes the ring entry. With
   * `keepsTokens: false`, the entry is always removed and the tokens file is cleared, so the next
   * process gets new tokens. Safe to call repeatedly or before joining.
   */
  async leave({ keepsTokens = true } = {}): Promise<void> {
    const { store, key, self, settings, tokensFile } = this.#deps;
    this.#controller.abort();
    await this.#heartbeatLoop;
    if (!keepsTokens) await tokensFile?.write([]);
    if (!settings.unregisters && keepsTokens) return;
    await store.update(key, (members) => removeMembers(members, [self.id]));
  }

  /**
   * Writes the initial ring entry. It reuses the tokens of an earlier process, from its entry or
   * from the tokens file (`stored`).
   */
  #register(stored: readonly number[]): Promise<void> {
    const { settings } = this.#deps;
    return this.#writeEntry((members) => {
      const previous = members.get(this.#deps.self.id);
      // The tokens of a JOINING entry have not passed the conflict check, so they are discarded.
      const kept = previous?.state === "JOINING" ? [] : (previous?.tokens ?? stored);
      const canResume =
        kept.length > 0 && (previous !== undefined || kept.length >= settings.tokenCount);
      this.#state = canResume ? "ACTIVE" : "PENDING";
      this.#tokens = canResume ? this.#pickTokens(members, kept) : [];
      return this.#buildEntry(members, this.#tokens);
    });
  }

  #claimTokens(state: InstanceState): Promise<void> {
    this.#state = state;
    return this.#writeEntry((members) => {
      this.#tokens = this.#pickTokens(members, this.#ownTokens(members));
      return this.#buildEntry(members, this.#tokens);
    });
  }

  #pickTokens(members: RingMembers, previousTokens: readonly number[]): readonly number[] {
    const { self, settings, random } = this.#deps;
    return generateTokens(self.id, members, { previousTokens, count: settings.tokenCount, random });
  }

  async #runHeartbeats(): Promise<void> {
    const { clock, settings, logger } = this.#deps;
    const { signal } = this.#controller;
    if (settings.heartbeatPeriodMs <= 0) return;
    for (;;) {
      await clock.sleep(settings.heartbeatPeriodMs, signal);
      if (signal.aborted) return;
      this.#checkDuplicateId();
      // Keep trying after a failure, so that the instance is healthy again once the store recovers.
      await this.#writeEntry((members) => this.#buildEntry(members)).catch((err) =>
        logger.log("warn", "failed to write the ring heartbeat", { ring: this.#deps.key, err }),
      );
    }
  }

  /**
   * Warns if another process uses this instance's ID, which makes the two look like one member.
   * This happens on a shared machine, where the ID is the host name.
   */
  #checkDuplicateId(): void {
    const { self, logger, key } = this.#deps;
    const other = this.instance?.address ?? self.address;
    // A single mismatch may be the previous process's last heartbeat.
    if (other === self.address || ++this.#addressMismatches !== 2) return;
    const text = "another process is in the ring under the same id: give each its own";
    logger.log("warn", text, { ring: key, id: self.id, other });
  }

  async #writeEntry(entry: (members: RingMembers) => RingInstance): Promise<void> {
    const { store, key } = this.#deps;
    await store.update(key, (members) => {
      const instance = entry(members);
      return new Map(this.#forgetUnhealthy(members)).set(instance.id, instance);
    });
  }

  /**
   * Returns this instance's tokens as recorded in the ring, where conflicts are resolved, or the
   * local copy if the entry was removed.
   */
  #ownTokens(members: RingMembers): readonly number[] {
    return members.get(this.#deps.self.id)?.tokens ?? this.#tokens;
  }

  /**
   * Builds this instance's ring entry. Merges keep the entry with the later heartbeat, so every
   * update must increase the heartbeat by at least a second.
   */
  #buildEntry(members: RingMembers, tokens = this.#ownTokens(members)): RingInstance {
    const { self, clock } = this.#deps;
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

  #forgetUnhealthy(members: RingMembers): RingMembers {
    const { settings, clock, self, logger, key } = this.#deps;
    if (settings.forgetAfterMs === undefined) return members;
    const sinceMs = clock.nowMs() - settings.forgetAfterMs;
    const unhealthy = [...members.values()].filter(
      ({ id, heartbeatSeconds }) => id !== self.id && heartbeatSeconds * 1000 < sinceMs,
    );
    for (const { id } of unhealthy)
      logger.log("warn", "forgetting an unhealthy instance", { ring: key, instance: id });
    return unhealthy.length === 0
      ? members
      : removeMembers(
          members,
          unhealthy.map(({ id }) => id),
        );
  }
}

export function removeMembers(members: RingMembers, ids: readonly string[]): RingMembers {
  return new Map([...members].filter(([id]) => !ids.includes(id)));
}

/**
 * Returns `count` sorted tokens. It reuses those in `previousTokens` that no other member owns, and
 * adds random unused ones.
 */
function generateTokens(
  self: string,
  members: RingMembers,
  {
    previousTokens,
    count,
    random,
  }: { previousTokens: readonly number[]; count: number; random: Random },
): readonly number[] {
  const taken = new Set<number>();
  for (const { id, tokens } of members.values()) {
    if (id !== self) for (const token of tokens) taken.add(token);
  }
  const chosen = new Set(previousTokens.filter((token) => !taken.has(token)).slice(0, count));
  while (chosen.size < count) {
    const token = random.int(0, 2 ** 32);
    if (!taken.has(token)) chosen.add(token);
  }
  return [...chosen].sort((a, b) => a - b);
}
