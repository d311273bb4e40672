/** A part of the process, such as the ingester: what it needs runs before it starts, and until it has stopped. */

import { Bug } from "../../model/errors.ts";
import type { ServiceState } from "../http/services.ts";

export interface Part {
  readonly name: string;
  /** Names of parts. */
  readonly needs: readonly string[];
  /**
   * Resolves when those that need it may start. The signal is aborted when the process begins to stop: that is
   * enough for what only watches. What a start that fails has begun it ends itself.
   */
  start?(signal: AbortSignal): unknown;
  /** Requests that are under way may take so long. */
  stop?(waitMs: number): unknown;
  /** Why nobody can count on it yet, in the words of `/ready`; undefined when they can. */
  unready?(): string | undefined;
  /** How it is, when others than the process have stopped it. */
  state?(): ServiceState["state"] | undefined;
}

/** A part whose start gives something, which is there as `it` for others and for its stop. */
export interface Opened<T> extends Part {
  readonly it: T;
}

export interface Opening<T> extends Pick<Part, "name" | "needs"> {
  open(signal: AbortSignal): T | Promise<T>;
  close?(it: T, waitMs: number): unknown;
  /** As `Part.unready`, of what has been opened. */
  unready?(it: T): string | undefined;
}

export function opened<T>({ name, needs, open, close, unready }: Opening<T>): Opened<T> {
  let found: { readonly it: T } | undefined;
  const given = () => {
    if (found === undefined) throw new Bug(`${name} is used before it has started`);
    return found.it;
  };
  return {
    name,
    needs,
    get it() {
      return given();
    },
    start: async (signal) => {
      found = { it: await open(signal) };
    },
    stop: (waitMs) => close?.(given(), waitMs),
    unready: () => (found === undefined ? undefined : unready?.(found.it)),
  };
}
