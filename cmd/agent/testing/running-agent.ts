/** Runs an agent inside the test process, with short poll and batch intervals. */
import { readAgentConfig } from "../../../core/agent/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { Agent } from "../agent.ts";

export interface RunningAgent {
  readonly agent: Agent;
  readonly meter: Metrics;
  /** The agent's log messages, except those at info level, with their fields. */
  readonly messages: readonly string[];
  readonly ended: Promise<void>;
  /** Stops the agent as SIGTERM would. */
  stop(): Promise<void>;
}

export async function startAgent(yaml: string, { isOneShot = false } = {}): Promise<RunningAgent> {
  const messages: string[] = [];
  const logger: Logger = {
    log: (level, message, fields = {}) => {
      if (level !== "info") messages.push(`${message} ${JSON.stringify(fields)}`);
    },
  };
  const meter = new Metrics();
  const agent = await Agent.open({ config: readAgentConfig(yaml), logger, meter, isOneShot });
  const controller = new AbortController();
  const running = agent.run(controller.signal);
  return {
    agent,
    meter,
    messages,
    ended: running,
    stop: async () => {
      controller.abort();
      await running;
    },
  };
}

export interface TestConfig {
  readonly url: string;
  readonly folder: string;
  /** The glob to tail, relative to the folder. */
  readonly path?: string;
  /** Extra YAML for the client block, the scrape config and the top level. */
  readonly client?: string;
  readonly scrape?: string;
  readonly topLevelYaml?: string;
  /** YAML that replaces the default file source. */
  readonly source?: string;
}

/** Returns a promtail configuration as YAML. By default, it tails `app.log` in the folder. */
export function buildConfig({ url, folder, path = "app.log", ...extra }: TestConfig): string {
  return `
server: {disable: true}
global: {file_watch_config: {min_poll_frequency: 10ms, max_poll_frequency: 20ms}}
positions: {filename: "${folder}/positions.yaml", sync_period: 50ms}
target_config: {sync_period: 100ms}
clients:
- url: ${url}
  batchwait: 20ms
  backoff_config: {min_period: 10ms, max_period: 40ms}
  ${extra.client ?? ""}
${extra.topLevelYaml ?? ""}
scrape_configs:
- job_name: t
  ${extra.scrape ?? ""}
  ${extra.source ?? `static_configs: [{labels: {job: t, __path__: "${folder}/${path}"}}]`}
`;
}
