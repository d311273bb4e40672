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
 * collection pauses the program.
 */
export const SERVER_ENGINE = {
  // Collect at 1.4 times the live size. The first applies to machines with 16 GB or more, the
  // second to smaller ones.
  BUN_JSC_heapGrowthMaxIncrease: "0.4",
  BUN_JSC_smallHeapGrowthFactor: "1.4",
  // However large the heap is, collect the young objects after every 24 MiB of allocations.
  BUN_JSC_gcMaxHeapSize: "25165824",
  // Run a full collection when the old objects have grown by 5 %. With the default of 1/3, every
  // second collection would be a full one.
  BUN_JSC_minEdenToOldGenerationRatio: "0.25",
  // Keep unused compiled code about seven times as long as the default, with which a minute without
  // queries drops it. Keeping it for hours lets rarely run code accumulate.
  BUN_JSC_codeBlockAgingLeaseMultiplier: "20",
  // The engine's timers count long-released buffers, and would run a full collection every two
  // seconds.
  BUN_JSC_percentCPUPerMBForFullTimer: "0.00001",
  BUN_JSC_percentCPUPerMBForEdenTimer: "0.00002",
  // Do not collect below 32 MiB: worker threads retain little but allocate a lot.
  BUN_JSC_largeHeapSize: "33554432",
  // Milliseconds between Bun's periodic collections. Running one every second doubles the GC pauses
  // of a busy server.
  BUN_GC_TIMER_INTERVAL: "10000",
  // Seconds without heap growth before a full collection. The default of 10 spans only one timer
  // tick, so a busy heap that was just collected would look idle.
  BUN_IDLE_GC_SECONDS: "30,110,480",
  // A server pauses between any two requests. Start no thread that prepares heap blocks in advance.
  BUN_JSC_useWarmUpMarkedBlocks: "0",
  ...LESS_COMPILING,
};
