/**
 * The agent's pipeline stages that change an entry's labels or structured metadata. An extracted
 * value is one that an earlier stage, such as `regex` or `json`, took from the line.
 */
import { GoError } from "../../lib/go/go-error.ts";
import { type Entry, formatExtracted } from "../entry.ts";
import type { SimpleStage } from "../stage.ts";
import { decodeNames, decodeStringMap, type YamlValue } from "../stage-config.ts";

const VALID_LABEL_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

/** `labels`: sets labels from extracted values. */
export function labelsStage(config: YamlValue): SimpleStage {
  const pairs = parseMapping(config);
  return (entry) => {
    for (const [name, source] of pairs) {
      const value = getValidText(entry, source);
      if (value !== undefined) entry.labels = entry.labels.with(name, value);
    }
    return true;
  };
}

/** `structured_metadata` (formerly `non_indexed_labels`): attaches extracted values as metadata. */
export function metadataStage(config: YamlValue): SimpleStage {
  const pairs = parseMapping(config);
  return (entry) => {
    for (const [name, source] of pairs) {
      const value = getValidText(entry, source);
      if (value !== undefined) (entry.metadata ??= []).push([name, value]);
    }
    return true;
  };
}

/** Returns undefined for a missing value or invalid UTF-8. */
function getValidText(entry: Entry, source: string): string | undefined {
  const text = formatExtracted(entry.getExtracted(source));
  return text?.isWellFormed() ? text : undefined;
}

function parseMapping(config: YamlValue): [name: string, source: string][] {
  return [...decodeStringMap(config)].map(([name, source]) => {
    if (!VALID_LABEL_NAME.test(name)) throw new GoError(`invalid label name: ${name}`);
    return [name, source || name];
  });
}

/** `labeldrop`: removes the listed labels. */
export function labelDropStage(config: YamlValue): SimpleStage {
  const names = decodeNames(config);
  if (names.length === 0) throw new GoError("labeldrop stage config cannot be empty");
  return (entry) => {
    for (const name of names) entry.labels = entry.labels.without(name);
    return true;
  };
}

/** `labelallow`: removes all labels but the listed ones. */
export function labelAllowStage(config: YamlValue): SimpleStage {
  const names = new Set(decodeNames(config));
  if (names.size === 0) throw new GoError("labelallow stage config cannot be empty");
  return (entry) => {
    for (const [name] of entry.labels.labels)
      if (!names.has(name)) entry.labels = entry.labels.without(name);
    return true;
  };
}

/** `static_labels`: sets fixed labels. An empty value is ignored and does not remove the label. */
export function staticLabelsStage(config: YamlValue): SimpleStage {
  const pairs = [...decodeStringMap(config)].filter(([, value]) => value) as [string, string][];
  for (const [name] of pairs)
    if (!VALID_LABEL_NAME.test(name)) throw new GoError(`invalid label name: ${name}`);
  return (entry) => {
    for (const [name, value] of pairs) entry.labels = entry.labels.with(name, value);
    return true;
  };
}
