/**
 * Detects a configuration file for Grafana Alloy (promtail's successor, which does not use YAML),
 * so that the agent can give advice instead of a parse error.
 */

/** Whether the text contains an Alloy block, such as `loki.write "default" {` or `logging {`. */
export function isAlloyConfig(text: string): boolean {
  return /^[ \t]*(?:[a-z]\w*(?:\.\w+)+[ \t]+"\w+"|declare[ \t]+"\w+"|logging|remotecfg)[ \t]*\{/m.test(
    text,
  );
}

export const ALLOY_ADVICE = `this is a Grafana Alloy configuration; lokits ingest reads Promtail's YAML.
Alloy can push to lokits as it is. Keep it running and set its endpoint:

  loki.write "default" {
    endpoint { url = "http://LOKITS_HOST:3100/loki/api/v1/push" }
  }`;
