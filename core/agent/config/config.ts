/** Parses promtail's configuration file and flags into an AgentConfig. */
import { readFileLayer } from "../../config/file.ts";
import { buildKeyTree, keysIn } from "../../config/keys.ts";
import { toPrintableItem } from "../../config/print.ts";
import type { Item, Layer, Value } from "../../config/value.ts";
import { writeYaml } from "../../config/write-yaml.ts";
import { readYaml, type YamlNode } from "../../config/yaml.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { compileRelabel, type RelabelConfig, type RelabelRule } from "../../lib/labels/relabel.ts";
import type { Label } from "../../model/labels.ts";
import { toYamlValue, type YamlValue } from "../stage-config.ts";
import { type ClientConfig, parseClient } from "./client.ts";
import { CLIENT, PROMTAIL } from "./keys.ts";
import { UNSUPPORTED_SOURCES } from "./scrape-keys.ts";
import { asItems, asMillis, asString, asStrings, nodeAt, readLabels } from "./values.ts";

export const AGENT_KEY_TREE = buildKeyTree(PROMTAIL);

export interface StaticConfig {
  readonly labels: readonly Label[];
}

export interface ScrapeConfig {
  readonly jobName: string;
  readonly stages: YamlValue;
  readonly relabel: readonly RelabelRule[];
  readonly statics: readonly StaticConfig[];
  readonly fileDiscovery: readonly Item[];
  readonly kubernetes: readonly Item[];
  readonly docker: readonly Item[];
  readonly journal: SourceConfig | undefined;
  readonly syslog: SourceConfig | undefined;
  readonly pushApi: SourceConfig | undefined;
  readonly encoding: string;
  readonly decompression: {
    readonly enabled: boolean;
    readonly delayMs: number;
    readonly format: string;
  };
}

/** The `journal`, `syslog` or `loki_push_api` block of a scrape config. */
export interface SourceConfig {
  readonly labels: readonly Label[];
  readonly settings: Item;
}

export interface AgentConfig {
  /** The text of the configuration file. */
  readonly text: string;
  /** All settings by dotted path, including defaults. A list is stored as a single value. */
  readonly settings: Item;
  readonly clients: readonly ClientConfig[];
  readonly scrapes: readonly ScrapeConfig[];
  /** Whether `positions.filename` was set explicitly. */
  readonly hasPositionsFile: boolean;
}

const NO_FLAGS: Layer = new Map();

/** Parses the configuration; flags override the file. Throws GoError with promtail's messages. */
export function readAgentConfig(text: string, flags: Layer = NO_FLAGS): AgentConfig {
  const fileSettings = readFileSettings(text);
  const { root } = readYaml(text);
  const settings: Record<string, Value> = {};
  for (const key of keysIn(AGENT_KEY_TREE)) {
    const value = flags.get(key.path) ?? fileSettings.get(key.path) ?? key.defaultValue;
    if (value !== undefined) settings[key.path] = value;
  }
  // Besides the `clients` list, a single client can be set by the `client` block or its flags.
  const clients = asItems(settings["clients"]).map((item, index) =>
    parseClient(item, nodeAt(root, "clients", index)),
  );
  if (fileSettings.has("client.url") || flags.has("client.url")) {
    clients.unshift(parseClient(settingsUnder("client", settings), nodeAt(root, "client")));
  }
  const flagLabels = parseLabelsFlag(flags.get("client.external_labels"));
  const scrapes = asItems(settings["scrape_configs"]).map((item, index) =>
    parseScrapeConfig(item, nodeAt(root, "scrape_configs", index)),
  );
  if (scrapes.length === 0 && settings["target_config.stdin"] === true)
    scrapes.push(parseScrapeConfig({ job_name: "stdin" }, undefined));
  const level = asString(settings["server.log_level"]);
  if (!/^(debug|info|warn|error)$/.test(level))
    throw new GoError(`unrecognized log level "${level}", want debug, info, warn or error`);
  return {
    text,
    settings,
    clients: clients.map((client) => ({
      ...client,
      // For the same label name, the client's own value overrides the flag.
      externalLabels: [...new Map([...flagLabels, ...client.externalLabels])],
    })),
    scrapes,
    hasPositionsFile: fileSettings.has("positions.filename") || flags.has("positions.filename"),
  };
}

/** Returns the settings in the file by dotted path. Throws GoError listing all invalid ones. */
function readFileSettings(text: string): Layer {
  const { layer, problems, hasSyntaxError } = readFileLayer(text, AGENT_KEY_TREE);
  if (problems.length === 0) return layer;
  const messages = problems.map(
    (problem) => `line ${problem.line}: ${toPromtailMessage(problem.text)}`,
  );
  if (hasSyntaxError) throw new GoError(`yaml: ${messages.join("; ")}`);
  throw new GoError(`yaml: unmarshal errors:\n  ${messages.join("\n  ")}`);
}

/** Returns the settings of one block with relative paths, so `client.url` becomes `url`. */
function settingsUnder(block: string, settings: Item): Item {
  const prefix = `${block}.`;
  return Object.fromEntries(
    Object.entries(settings)
      .filter(([path]) => path.startsWith(prefix))
      .map(([path, value]) => [path.slice(prefix.length), value]),
  );
}

/** Formats the configuration as YAML, with secrets masked. */
export function printAgentConfig({ settings }: AgentConfig): string {
  return writeYaml(toPrintableItem([...keysIn(AGENT_KEY_TREE)], settings));
}

export function printClient({ http }: ClientConfig): string {
  return writeYaml(toPrintableItem([...keysIn(buildKeyTree(CLIENT))], http));
}

/** Parses the value of `-client.external-labels`, such as `a=b,c=d`. */
function parseLabelsFlag(value: Value | undefined): Label[] {
  const texts = typeof value === "string" ? [value] : asStrings(value);
  return texts
    .flatMap((text) => text.split(","))
    .filter(Boolean)
    .map((text) => {
      const equals = text.indexOf("=");
      if (!/^[a-zA-Z_]\w*=/.test(text))
        throw new GoError(`-client.external-labels has "${text}", want name=value`);
      return [text.slice(0, equals), text.slice(equals + 1)];
    });
}

function toPromtailMessage(text: string): string {
  return text.replace("type loki.Config", "type config.Config");
}

/** Returns one target per address, or one for localhost if there are none. */
export function expandTargetGroup(
  addresses: readonly string[],
  labels: readonly Label[],
): StaticConfig[] {
  return (addresses.length > 0 ? addresses : ["localhost"]).map((address) => ({
    labels: [["__address__", address], ...labels],
  }));
}

function parseScrapeConfig(item: Item, node: YamlNode | undefined): ScrapeConfig {
  const jobName = asString(item["job_name"]);
  const unsupported = UNSUPPORTED_SOURCES.find((name) => nodeAt(node, name) !== undefined);
  if (unsupported !== undefined) {
    throw new GoError(
      `scrape config "${jobName}" has ${unsupported}, which lokits does not support`,
    );
  }
  const unsupportedRole = asItems(item["kubernetes_sd_configs"])
    .map((value) => value["role"])
    .find((value) => value !== "pod");
  if (unsupportedRole !== undefined) {
    throw new GoError(
      `scrape config "${jobName}" has the Kubernetes role "${unsupportedRole}", only the role pod is supported`,
    );
  }
  const stages = nodeAt(node, "pipeline_stages");
  if (stages?.kind === "map") {
    throw new GoError(
      `yaml: unmarshal errors:\n  line ${stages.line}: cannot unmarshal !!map into []interface {}`,
    );
  }
  const readSourceBlock = (name: string): SourceConfig | undefined => {
    const blockNode = nodeAt(node, name);
    if (blockNode?.kind !== "map") return undefined;
    return {
      labels: readLabels(nodeAt(blockNode, "labels")),
      settings: settingsUnder(name, item),
    };
  };
  return {
    jobName,
    stages: stages === undefined ? [] : toYamlValue(stages),
    relabel: asItems(item["relabel_configs"]).map((rule) => compileRelabel(rule as RelabelConfig)),
    statics: asItems(item["static_configs"]).flatMap((group, index) =>
      expandTargetGroup(
        asStrings(group["targets"]),
        readLabels(nodeAt(node, "static_configs", index, "labels")),
      ),
    ),
    fileDiscovery: asItems(item["file_sd_configs"]),
    kubernetes: asItems(item["kubernetes_sd_configs"]),
    docker: asItems(item["docker_sd_configs"]),
    journal: readSourceBlock("journal"),
    syslog: readSourceBlock("syslog"),
    pushApi: readSourceBlock("loki_push_api"),
    encoding: asString(item["encoding"]),
    decompression: {
      enabled: item["decompression.enabled"] === true,
      delayMs: asMillis(item["decompression.initial_delay"]),
      format: asString(item["decompression.format"]),
    },
  };
}
