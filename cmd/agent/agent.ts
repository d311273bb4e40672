/**
 * Runs the log-shipping agent (the promtail replacement) with one configuration. Sources block
 * while the sink is full, so memory stays bounded.
 *
 *   sources ─► processor (pipeline, limits, batching) ─► sink (disk queue and senders, or a bucket)
 */
import { collectGarbage } from "../../adapters/runtime/bun/gc.ts";
import type { CollectorHooks } from "../../core/agent/collector-hooks.ts";
import { checkClients } from "../../core/agent/config/client.ts";
import type { AgentConfig } from "../../core/agent/config/config.ts";
import type { Entry } from "../../core/agent/entry.ts";
import { AGENT_FAMILIES } from "../../core/agent/metric-families.ts";
import type { Inspector } from "../../core/agent/pipeline.ts";
import { PipelineMetrics } from "../../core/agent/pipeline-metrics.ts";
import { EntryProcessor, type Put } from "../../core/agent/processor.ts";
import type { Post } from "../../core/agent/sender.ts";
import type { TargetStatus } from "../../core/agent/status-pages.ts";
import type { Logger } from "../../core/ports/logger.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import { runtime } from "../platform/runtime.ts";
import { createJobs } from "./jobs.ts";
import type { BucketOptions } from "./sinks/bucket.ts";
import { createDirectSink } from "./sinks/direct.ts";
import { QueuedSink } from "./sinks/queued.ts";
import { createDryRunSink, type Sink } from "./sinks/sink.ts";
import { openSources, type Sources } from "./sources/open-sources.ts";

export interface AgentOptions {
  readonly config: AgentConfig;
  readonly logger: Logger;
  readonly meter: Metrics;
  /** Exit after reading the input that exists now. */
  readonly isOneShot?: boolean;
  /** If set, entries are written straight to this object store and not pushed to a server. */
  readonly bucket?: BucketOptions | undefined;
  /** Set for a dry run. Entries are passed to this callback for printing and are not sent. */
  readonly printEntry?: ((entry: Entry) => void) | undefined;
  readonly inspector?: Inspector | undefined;
  /** Called as lines are passed to the sink. */
  readonly onProgress?: (lines: number, bytes: number) => void;
  /** Set when the agent runs inside the server, which takes its batches through `post`. */
  readonly collector?: {
    readonly post: Post;
    readonly hooks: readonly CollectorHooks[];
    readonly maxLineBytes: number;
    readonly limitStreams: (entry: Entry) => void;
  };
}

interface AgentDeps extends Sources {
  readonly processor: EntryProcessor;
  readonly sink: Sink;
  readonly metrics: PipelineMetrics;
}

/** The interval at which buffering stages and batches are checked for timeouts. */
const TICK_MS = 50;
/** The collector's timeouts are a second, which two ticks must not miss by a hair. */
const COLLECTOR_TICK_MS = 510;

export class Agent {
  readonly config: AgentConfig;
  readonly #options: AgentOptions;
  readonly #deps: AgentDeps;

  /**
   * Builds the pipelines and opens the sink and the sources. An invalid configuration throws with
   * promtail's error message. The caller must call `run`, which releases the resources.
   */
  static async open(options: AgentOptions): Promise<Agent> {
    const { config, logger, meter, printEntry, isOneShot = false, onProgress } = options;
    const { clock, random } = runtime;
    const metrics = new PipelineMetrics(clock, logger);
    const jobs = createJobs(config, { ...options, metrics });
    const sink = await openSink(options);
    const put: Put = (batches, positions) => {
      for (const { entries, lineBytes } of batches) onProgress?.(entries, lineBytes);
      // The stages' temporary objects are garbage now, and a young-generation collection is cheap.
      if (options.collector === undefined) collectGarbage(false);
      return sink.put(batches, positions);
    };
    const processor = new EntryProcessor(
      jobs.map(({ job }) => job),
      {
        config,
        clock,
        random,
        meter,
        printEntry,
        put,
        savedPositions: sink.savedPositions,
        maxLineBytes: options.collector?.maxLineBytes,
        limitStreams: options.collector?.limitStreams,
      },
    );
    try {
      const isBehind = () => sink.isBehind?.() ?? false;
      const deps = {
        processor,
        isBehind,
        savedPositions: sink.savedPositions,
        isOneShot,
        clock,
        logger,
        meter,
      };
      const sources = await openSources(jobs, config.settings, deps);
      return new Agent(options, { ...sources, processor, sink, metrics });
    } catch (error) {
      sink.beginShutdown?.();
      await sink.close();
      throw error;
    }
  }

  private constructor(options: AgentOptions, deps: AgentDeps) {
    this.config = options.config;
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Runs until the signal aborts or the sources end. By then, everything read is on disk and
   * usually sent.
   */
  async run(stop: AbortSignal): Promise<void> {
    const { sources, processor, sink } = this.#deps;
    const finished = new AbortController();
    const signal = AbortSignal.any([stop, finished.signal]);
    const beginShutdown = () => sink.beginShutdown?.();
    if (stop.aborted) beginShutdown();
    stop.addEventListener("abort", beginShutdown);
    const reading = this.#read(signal).finally(() => finished.abort());
    reading.catch(beginShutdown);
    try {
      while (!signal.aborted && !processor.isRejected) {
        if (this.#options.collector) await processor.waitWhileIdle(signal);
        await runtime.clock.sleep(this.#options.collector ? COLLECTOR_TICK_MS : TICK_MS, signal);
        await processor.tick();
      }
      finished.abort();
      await reading;
    } finally {
      await processor.end();
      for (const source of sources) source.close?.();
      await sink.close();
    }
  }

  get isBehind(): boolean {
    return this.#deps.sink.isBehind?.() ?? false;
  }

  targets(): TargetStatus[] {
    return this.#deps.sources.flatMap((source) => source.targets());
  }

  printMetrics(): string {
    const gauges = new Metrics(AGENT_FAMILIES);
    for (const source of this.#deps.sources) source.recordMetrics?.(gauges);
    return this.#options.meter.print() + gauges.print() + this.#deps.metrics.print();
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { sources, discoveries } = this.#deps;
    // Each task gets its own signal, because more than ten listeners on one signal trigger a
    // warning.
    const discovering = Promise.all(
      discoveries.map((task) => task.run?.(AbortSignal.any([signal]))),
    );
    if (this.#options.isOneShot) await discovering;
    await Promise.all([discovering, ...sources.map((task) => task.run(AbortSignal.any([signal])))]);
  }
}

async function openSink(options: AgentOptions): Promise<Sink> {
  const { config, printEntry, bucket } = options;
  if (printEntry !== undefined) return createDryRunSink(options);
  if (bucket !== undefined)
    return await (await import("./sinks/bucket.ts")).openBucketSink(bucket, options);
  checkClients(config.clients);
  return config.settings["target_config.stdin"] === true
    ? createDirectSink(options)
    : await QueuedSink.open(options);
}
