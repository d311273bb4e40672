// The settings of Bun's compiler and garbage collector. The npm launcher, which runs on Node, sets
// them. A server that was started in another way applies them itself.

/** Less speculative compiling: the compiler threads take about 40 % less CPU time during ingest. */
const LESS_COMPILING = {
  BUN_JSC_useLoopUnrolling: "0",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "500000",
  BUN_JSC_globalInliningPlanBudgetForDFG: "400",
  BUN_JSC_globalInliningPlanBudgetForFTL: "1500",
};

/** JIT settings for searches, which are too short to repay compiling code that runs only briefly. */
export const SEARCH_ENGINE = {
  ...LESS_COMPILING,
  BUN_JSC_thresholdForJITAfterWarmUp: "3000",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20000",
};

/**
 * JIT and garbage collector settings for the server, which the engine reads only from the
 * environment at startup. By default the heap grows to four times the live size, and an explicit
 * collection pauses the program. A setting belongs here only if it wins on a server that is an hour
 * old and has then idled, or if a limit of 256 MiB needs it.
 */
export const SERVER_ENGINE = {
  // Allow allocations of 0.4 times the live size. The first applies to machines with 16 GB or more,
  // the second to smaller ones.
  BUN_JSC_heapGrowthMaxIncrease: "0.4",
  BUN_JSC_smallHeapGrowthFactor: "1.4",
  // However large the heap is, collect the young objects after every 24 MiB of allocations.
  BUN_JSC_gcMaxHeapSize: "25165824",
  // The engine keeps 0.4 times the live size free above the old objects, and runs a full collection
  // once that is less than this share of both: at 0.4 × (1 / 0.2 - 1) = 1.6 times the live size. At
  // 1.2 times, a large ingester takes a tenth less memory and as much more CPU time. In a small heap
  // the pushes in flight then make every second collection a full one. With a share of 0.15, ingest
  // takes less CPU time, but the peak is a quarter higher.
  BUN_JSC_minEdenToOldGenerationRatio: "0.2",
  // Keep unused compiled code about seven times as long as the default, with which a minute without
  // queries drops it. Keeping it for hours lets rarely run code accumulate.
  BUN_JSC_codeBlockAgingLeaseMultiplier: "20",
  // Do not collect below 32 MiB: worker threads retain little but allocate a lot.
  BUN_JSC_largeHeapSize: "33554432",
  ...LESS_COMPILING,
};
