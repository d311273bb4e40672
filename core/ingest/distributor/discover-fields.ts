/**
 * Implements Loki 3's `discover_generic_fields`. Applications name the same field differently, such
 * as `trace_id` and `traceID`. The distributor looks for each configured spelling in the labels,
 * the metadata and the line, and stores the value as metadata under one name.
 */

import type { Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import {
  decodeLinePrefix,
  findValue,
  firstNonEmpty,
  isJson,
  parseJsonObjects,
  scanLogfmtPairs,
} from "../../lib/log-format/line-fields.ts";
import type { Block } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { DiscoveredField } from "../../model/limits.ts";
import { addMetadata, type MetadataLookup } from "./add-metadata.ts";

/**
 * Adds the discovered fields to the rows. Metadata that the client sent under the same name is
 * kept.
 */
export function addDiscoveredFields(
  block: Block,
  labels: Labels,
  fields: readonly DiscoveredField[],
): Steps<Block> {
  const fromLabels = fields.map(({ names }) =>
    firstNonEmpty(names, (name) => labelValue(labels, name)),
  );
  return addMetadata(block, (row, lookup) => {
    const missing = fields.flatMap((field, index) =>
      lookup(field.name) === undefined ? [{ ...field, valueFromLabels: fromLabels[index] }] : [],
    );
    // The line is parsed at most once, and only if the labels and metadata lack a field.
    let readLineField: ((name: string) => string) | undefined;
    return missing.flatMap(({ name, names, valueFromLabels }) => {
      const value =
        valueFromLabels ??
        firstNonEmpty(names, orEmpty(lookup)) ??
        firstNonEmpty(names, (readLineField ??= createFieldReader(block, row)));
      return value === undefined ? [] : [[name, value] as const];
    });
  });
}

const orEmpty = (lookup: MetadataLookup) => (name: string) => lookup(name) ?? "";

/**
 * Parses a row's line as JSON or logfmt, and returns a function that looks up its fields by name.
 */
function createFieldReader(block: Block, row: number): (name: string) => string {
  const line = decodeLinePrefix(block, row);
  if (!isJson(line)) {
    const pairs = [...scanLogfmtPairs(line)];
    return (name) => pairs.find(([key]) => key === name)?.[1] ?? "";
  }
  const objects = parseJsonObjects(line, 1);
  return (name) => {
    const value = findValue(objects, name);
    return typeof value === "object" || value === undefined ? "" : String(value);
  };
}
