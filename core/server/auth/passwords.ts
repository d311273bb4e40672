/**
 * Verifies passwords. Hashing is deliberately slow and agents authenticate every push, so verified
 * passwords are cached briefly. Only successes are cached, under a digest of user and password
 * together, so a wrong password can neither be cached nor match another user's entry.
 */

import { LRUCache } from "lru-cache";
import { sha256 } from "../../lib/bytes/digest.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import type { PasswordCheck } from "../../ports/authentication.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Grants } from "./grants.ts";

export interface User {
  readonly name: string;
  /** A bcrypt or argon2 hash. */
  readonly passwordHash: string;
  readonly grants: Grants;
}

/** How long a verified password stays cached. */
const CACHE_TTL_MS = 5 * 60_000;
const MAX_CACHE_SIZE = 1_000;

/**
 * Each hash may use 64 MiB and a CPU core, so only a few run at once. Other requests wait in a
 * bounded queue.
 */
const MAX_CONCURRENT_HASHES = 2;
const MAX_WAITING_REQUESTS = 64;

export interface PasswordDeps {
  readonly passwords: PasswordCheck;
  readonly clock: Clock;
  /** A random per-process string, so that a digest in memory is useless elsewhere. */
  readonly salt: string;
}

export class PasswordVerifier {
  readonly #users: ReadonlyMap<string, User>;
  readonly #deps: PasswordDeps;
  readonly #cacheExpiryMs = new LRUCache<string, number>({ max: MAX_CACHE_SIZE });
  readonly #hashSlots = new Semaphore(MAX_CONCURRENT_HASHES);

  constructor(users: readonly User[], deps: PasswordDeps) {
    this.#users = new Map(users.map((user) => [user.name, user]));
    this.#deps = deps;
  }

  hasUser(name: string): boolean {
    return this.#users.has(name);
  }

  /** Returns the user if this password was verified recently. It runs no password hash. */
  verifyCached(name: string, password: string): User | undefined {
    const user = this.#users.get(name);
    const key = this.#cacheKey(name, password);
    const untilMs = this.#cacheExpiryMs.peek(key);
    return untilMs !== undefined && this.#deps.clock.ticksMs() < untilMs ? user : undefined;
  }

  /** Returns undefined for an unknown user or a wrong password. Both take equally long. */
  async verify(name: string, password: string): Promise<User | undefined> {
    const user = this.#users.get(name);
    const hash = (user ?? this.#pickDecoyUser(name))?.passwordHash;
    if (hash === undefined) return undefined;
    if (this.#hashSlots.waiting >= MAX_WAITING_REQUESTS) {
      throw new Unavailable(
        `authentication is busy: ${MAX_WAITING_REQUESTS} passwords wait to be checked`,
      );
    }
    const isValid = await this.#hashSlots.run(() => this.#deps.passwords.verify(password, hash));
    if (!isValid || user === undefined) return undefined;
    this.#cacheExpiryMs.set(
      this.#cacheKey(name, password),
      this.#deps.clock.ticksMs() + CACHE_TTL_MS,
    );
    return user;
  }

  /**
   * Picks the user whose hash is checked for an unknown name. The choice is stable per name and
   * spread over all users, so that different hash costs do not reveal which names exist.
   */
  #pickDecoyUser(name: string): User | undefined {
    const users = [...this.#users.values()];
    const [first = 0, second = 0] = sha256(`${this.#deps.salt}:${name}`);
    return users[(first * 256 + second) % users.length];
  }

  /**
   * The key includes the name's length, so that user `a` with password `b:c` differs from user
   * `a:b` with password `c`.
   */
  #cacheKey(name: string, password: string): string {
    return sha256(`${this.#deps.salt}:${name.length}:${name}:${password}`).toHex();
  }
}
