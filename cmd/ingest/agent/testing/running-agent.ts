/** Agents in the test's own process, quick to look and to send. */
import { readAgentConfig } from "../../../../core/agent/config/config.ts";
import type { Journal } from "../../../../core/ports/journal.ts";
import { Metrics } from "../../../../core/telemetry/metrics.ts";
import { Agent } from "../agent.ts";

export interface RunningAgent {
  readonly agent: Agent;
  readonly meter: Metrics;
  /** Messages of its log, with their fields. */
  readonly log: readonly string[];
  readonly ended: Promise<void>;
  /** As SIGTERM does it. */
  stop(): Promise<void>;
}

export async function startAgent(yaml: string, isOnce = false): Promise<RunningAgent> {
  const log: string[] = [];
  const journal: Journal = {
    log: (level, message, fields = {}) => {
      if (level !== "info") log.push(`${message} ${JSON.stringify(fields)}`);
    },
  };
  const meter = new Metrics();
  const agent = await Agent.open({ config: readAgentConfig(yaml), journal, meter, isOnce });
  const ending = new AbortController();
  const running = agent.run(ending.signal);
  return {
    agent,
    meter,
    log,
    ended: running,
    stop: async () => {
      ending.abort();
      await running;
    },
  };
}

export interface GivenConfig {
  readonly url: string;
  readonly folder: string;
  readonly path?: string;
  /** Lines within the client's block, the scrape config, and at the top. */
  readonly client?: string;
  readonly scrape?: string;
  readonly top?: string;
  /** In place of the files. */
  readonly source?: string;
}

/** Reads `app.log` in the folder when nothing else is said. */
export function configOf({ url, folder, path = "app.log", ...more }: GivenConfig): string {
  return `
server: {disable: true}
global: {file_watch_config: {min_poll_frequency: 10ms, max_poll_frequency: 20ms}}
positions: {filename: "${folder}/positions.yaml", sync_period: 50ms}
target_config: {sync_period: 100ms}
clients:
- url: ${url}
  batchwait: 20ms
  backoff_config: {min_period: 10ms, max_period: 40ms}
  ${more.client ?? ""}
${more.top ?? ""}
scrape_configs:
- job_name: t
  ${more.scrape ?? ""}
  ${more.source ?? `static_configs: [{labels: {job: t, __path__: "${folder}/${path}"}}]`}
`;
}
