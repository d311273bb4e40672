/**
 * Creates the server's metrics registry, and reports build, process and ring metrics
 * under Loki's names.
 */
import { readdirSync, readFileSync } from "node:fs";
import { arch, hostname, platform } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import { takeFastPathUses } from "../../../core/model/fast-paths.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { FAMILIES } from "../../../core/server/telemetry/metric-families.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { BUILD } from "../../platform/version.ts";
import { getMemoryCache } from "../storage/caches.ts";

export function openMetrics(config: Config): Metrics {
  const metrics = new Metrics(FAMILIES);
  const build = {
    version: BUILD.version,
    revision: BUILD.revision,
    branch: BUILD.branch,
    goversion: BUILD.goVersion,
    tags: "",
    goos: platform(),
    goarch: arch(),
  };
  metrics.gauge("loki_build_info", 1, build);
  metrics.gauge("loki_ingester_limiter_enabled", 1);
  const factor = config.number("ingester.lifecycler.ring.replication_factor");
  metrics.gauge("loki_distributor_replication_factor", factor);
  const tokens = config.number("ingester.lifecycler.num_tokens");
  const member = config.text("ingester.lifecycler.id") || hostname();
  metrics.gauge("cortex_ring_member_tokens_owned", tokens, { name: "ingester", member });
  metrics.gauge("loki_querier_worker_concurrency", config.number("querier.max_concurrent"));
  const protocol = { protocol: "http" };
  const limit = config.number("server.http_listen_conn_limit");
  metrics.gauge("loki_tcp_connections_limit", limit, protocol);
  metrics.onPrint(reportProcessMetrics);
  metrics.onPrint((meter) => getMemoryCache(config).report(meter));
  metrics.onPrint((meter) => {
    for (const [path, uses] of Object.entries(takeFastPathUses()))
      meter.count("lokits_query_fast_paths_total", uses, { path });
  });
  return metrics;
}

const STARTED_SECONDS = Date.now() / 1000 - process.uptime();
// The CPU time reported so far. The counter is advanced by the difference.
let reportedCpuSeconds = 0;

export function reportProcessMetrics(meter: Meter): void {
  const { user, system } = process.cpuUsage();
  const seconds = (user + system) / 1e6;
  meter.count("process_cpu_seconds_total", seconds - reportedCpuSeconds);
  reportedCpuSeconds = seconds;
  const { rss, heapUsed, heapTotal } = process.memoryUsage();
  meter.gauge("process_resident_memory_bytes", rss);
  meter.gauge("process_start_time_seconds", STARTED_SECONDS);
  meter.gauge("go_memstats_heap_inuse_bytes", heapUsed);
  meter.gauge("go_memstats_heap_sys_bytes", heapTotal);
  reportLinuxMetrics(meter);
}

/** Reports the metrics that need Linux's /proc. */
function reportLinuxMetrics(meter: Meter): void {
  if (platform() !== "linux") return;
  try {
    const status = readFileSync("/proc/self/status", "utf8");
    const field = (name: string) =>
      Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1]);
    meter.gauge("process_virtual_memory_bytes", field("VmSize") * 1024);
    // There are no goroutines, so Go's metric reports the number of threads.
    meter.gauge("go_goroutines", field("Threads"));
    meter.gauge("process_open_fds", readdirSync("/proc/self/fd").length);
    const limits = readFileSync("/proc/self/limits", "utf8");
    const [, maxFiles = "unlimited"] = /^Max open files\s+(\S+)/m.exec(limits) ?? [];
    if (maxFiles !== "unlimited") meter.gauge("process_max_fds", Number(maxFiles));
  } catch {
    // A sandbox without /proc omits these metrics.
  }
}
