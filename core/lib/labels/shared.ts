/**
 * Keeps one copy of label texts that many streams share. Streams of one cluster differ in a label or two, and each
 * comes with texts of its own for all of them: what was met a moment ago is put in the place of its equal.
 */
import type { Label, Labels } from "../../model/labels.ts";

/** Pairs that are remembered, each at the place of its hash: what few streams have is soon replaced. */
const PLACES = 4096;
const met: (Label | undefined)[] = new Array(PLACES).fill(undefined);

/** The same labels, made of pairs that others have too; the array itself where it is so already. */
export function sharedLabels(labels: Labels): Labels {
  let shared: Label[] | undefined;
  for (let index = 0; index < labels.length; index++) {
    const label = labels[index]!;
    const known = metBefore(label);
    if (known === label) continue;
    shared ??= [...labels];
    shared[index] = known;
  }
  return shared ?? labels;
}

function metBefore(label: Label): Label {
  const place = placeOf(label);
  const known = met[place];
  if (known !== undefined && known[0] === label[0] && known[1] === label[1]) return known;
  met[place] = label;
  return label;
}

/** By sizes and some characters: names and values that differ in others only take turns at a place. */
function placeOf([name, value]: Label): number {
  let hash = Math.imul(name.length, 31) + value.length;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash, 31) + name.charCodeAt(at);
  const step = 1 + (value.length >>> 4);
  for (let at = 0; at < value.length; at += step) hash = Math.imul(hash, 31) + value.charCodeAt(at);
  return (hash ^ (hash >>> 12)) & (PLACES - 1);
}
