/** The memory of this process, as reported by the runtime and the operating system. */
export interface ProcessMemory {
  /**
   * The most bytes that the process may use: the smallest of the cgroup limit, the address space
   * limit and physical memory.
   */
  readonly limit: number;
  /** The bytes in use now. */
  used(): number;
  /**
   * Requests a garbage collection; with `synchronous` it may block the event loop. The runtime
   * itself waits until garbage equals live memory, which is too late after memory-heavy work.
   */
  collect(synchronous: boolean): void;
}
