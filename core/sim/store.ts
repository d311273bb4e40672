/** An in-memory object store with fault injection. */
import { VolatileObjectStore } from "../lib/in-memory/object-store.ts";
import { Unavailable } from "../model/errors.ts";
import { Faults, faultError } from "./faults.ts";

export class MemoryObjectStore extends VolatileObjectStore {
  /** The injected faults. Tests may add more while the store is in use. */
  readonly faults: Faults;
  #stopped = false;

  constructor(options: { faults?: Faults; nowMs?: () => number } = {}) {
    super(options.nowMs);
    this.faults = options.faults ?? new Faults();
  }

  /** Makes the store work again after a fault with `stop`. */
  restart(): void {
    this.#stopped = false;
  }

  /**
   * An injected fault normally leaves the object unchanged. With `writtenFraction: 1`, the object
   * is written and the call still fails, as if the response were lost.
   */
  protected override intercept(operation: string, key: string): Error | undefined {
    if (this.#stopped) throw new Unavailable(`stopped: ${operation} ${key}`);
    const fault = this.faults.match(operation, key);
    if (fault === undefined) return undefined;
    this.#stopped = fault.stop === true;
    const error = faultError(fault, operation, key);
    if (operation === "put" && fault.writtenFraction === 1) return error;
    throw error;
  }
}
