/**
 * CPU and heap profiling. JavaScript runs on one thread, so a sample has one stack and waiting
 * tasks have none.
 */

export interface Profiler {
  /**
   * Samples the stack for `ms` milliseconds or until the signal aborts. A concurrent call is
   * rejected with Unavailable.
   */
  cpu(ms: number, signal: AbortSignal): Promise<CpuProfile>;
  /** Describes the heap. With `collect`, it includes only live objects. */
  heap(options: { readonly collect: boolean }): Promise<HeapProfile>;
}

export interface CpuProfile {
  /** The sampling period in microseconds. Idle time has no samples. */
  readonly periodUs: number;
  readonly stacks: readonly SampledStack[];
}

export interface SampledStack {
  /**
   * The innermost frame first: `[{ name: "parse", file: "/srv/lokits/parse.ts", line: 12 }, …]`.
   */
  readonly frames: readonly Frame[];
  /** The number of samples with this stack. */
  readonly count: number;
}

export interface Frame {
  readonly name: string;
  /** The source file, or "" for native code. */
  readonly file: string;
  /** One-based; 0 if unknown. */
  readonly line: number;
}

export interface HeapProfile {
  /** Statistics under the runtime's own names: `heapSize: 1234`. */
  readonly sizes: Readonly<Record<string, number>>;
  /** The number of objects of each kind, in any order. */
  readonly objects: readonly (readonly [kind: string, count: number])[];
}
