/**
 * Who has the next turn of a thread. There is one in each round of its loop: were all let go at once, a socket would wait for
 * as many stretches of work as there are queries.
 *
 * Work that is most likely short may ask for a head start: on a busy server, each turn of others would cost it several times
 * what it has left to do. It still gives turns, so sockets are served, but the next one is its own again.
 */
import { type Owner, ShortFirst } from "./short-first.ts";

/** Milliseconds. A needle that skip files answer is found within them, also with a collection of garbage in between. */
const HEAD_START_MS = 120;
/** While it waits for a file others wait too, for so many pauses in all: a disk has answered by then, a remote store has not. */
const [PAUSES, PAUSE_MS] = [15, 1];

export interface Loop {
  ticksMs(): number;
  /** Calls back when timers and sockets have had their turn. */
  nextRound(then: () => void): void;
  after(ms: number, then: () => void): void;
}

interface HeadStart {
  readonly beganMs: number;
  readonly owners: Set<Owner>;
  pausesLeft: number;
}

export class Turns {
  readonly #loop: Loop;
  readonly #waiting = new ShortFirst<() => void>();
  /** Turns of those who have the head start. */
  readonly #ahead: (() => void)[] = [];
  #headStart: HeadStart | undefined;
  #nextHeadStartMs = Number.NEGATIVE_INFINITY;
  #isPlanned = false;
  #isPausing = false;

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  /** Calls `turn` when it has come. */
  take(owner: Owner, turn: () => void): void {
    if (this.#current()?.owners.has(owner)) this.#ahead.push(turn);
    else this.#waiting.add(owner, turn);
    this.#plan();
  }

  /**
   * Lets these go first until the result is called. Who comes during a head start has the rest of it, and the next one begins no
   * sooner than it took: head starts take half of the time at most.
   */
  headStart(owners: readonly object[]): () => void {
    const nowMs = this.#loop.ticksMs();
    if (this.#current() === undefined && nowMs >= this.#nextHeadStartMs)
      this.#headStart = { beganMs: nowMs, owners: new Set(), pausesLeft: PAUSES };
    const own = this.#headStart;
    for (const owner of owners) own?.owners.add(owner);
    return () => {
      if (own === undefined || own !== this.#current()) return;
      for (const owner of owners) own.owners.delete(owner);
      if (own.owners.size === 0) this.#end(own, this.#loop.ticksMs() - own.beganMs);
    };
  }

  #current(): HeadStart | undefined {
    const own = this.#headStart;
    if (own !== undefined && this.#loop.ticksMs() - own.beganMs >= HEAD_START_MS)
      this.#end(own, HEAD_START_MS);
    return this.#headStart;
  }

  #end({ beganMs }: HeadStart, tookMs: number): void {
    this.#headStart = undefined;
    this.#nextHeadStartMs = beganMs + 2 * tookMs;
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned || (this.#ahead.length === 0 && this.#waiting.isEmpty)) return;
    this.#isPlanned = true;
    this.#loop.nextRound(() => {
      this.#isPlanned = false;
      const turn = this.#ahead.shift() ?? this.#nextOther();
      if (turn === undefined) return;
      this.#plan();
      turn();
    });
  }

  /** Undefined during a pause, whose end plans the next round. */
  #nextOther(): (() => void) | undefined {
    const headStart = this.#current();
    if (headStart !== undefined && (this.#isPausing || headStart.pausesLeft > 0)) {
      if (!this.#isPausing) this.#pause(headStart);
      return undefined;
    }
    if (this.#waiting.isEmpty) return undefined;
    const [owner, turn] = this.#waiting.take();
    this.#waiting.charge(owner, 1);
    return turn;
  }

  #pause(headStart: HeadStart): void {
    headStart.pausesLeft--;
    this.#isPausing = true;
    this.#loop.after(PAUSE_MS, () => {
      this.#isPausing = false;
      this.#plan();
    });
  }
}
