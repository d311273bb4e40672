/**
 * The fast path of the distributor, in which one pass of the push kernel decodes and validates a
 * protobuf push and adds its levels. It gives up wherever the general path would reject or change a
 * line, so every error text comes from there.
 */

import { BadRequest } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { ReceivedBytes } from "../codec/body.ts";
import { type ResolvedLabels, sharedLabelCache } from "../codec/label-cache.ts";
import { encodePlainPush, type PlainPush } from "../codec/push-kernel.ts";
import { createLevelDetector } from "./detect-level.ts";
import { mayHaveEqualLines } from "./equal-lines.ts";
import { getEntryLimits, type ValidationContext, validateStreamLabels } from "./validate.ts";

/** Returns undefined if the push needs the general path. It keeps `received` only if `isForwarded`. */
export function checkPlainPush(
  received: ReceivedBytes,
  context: ValidationContext,
  isForwarded: boolean,
): PlainPush | undefined {
  const { limits, now } = context;
  const { allowStructuredMetadata, discoverFields, discoverLogLevels } = limits;
  if (!FAST_PATHS.pushKernel.isEnabled || discoverFields.length > 0) return undefined;
  const { message } = received;
  let stream: ResolvedLabels;
  const addsLevels = allowStructuredMetadata && discoverLogLevels;
  try {
    const push = encodePlainPush(message, {
      readLabels(sentText) {
        stream = sharedLabelCache.resolve(sentText, limits.discoverServiceName);
        const { labels, text: labelText } = stream;
        const named = { labels, labelText, memo: stream };
        return validateStreamLabels(named, context) === undefined ? named : undefined;
      },
      limits: getEntryLimits(limits, now),
      levels: addsLevels ? createLevelDetector(message, limits, () => stream) : undefined,
      received: isForwarded ? received.compressed : undefined,
    });
    if (push === undefined || mayHaveEqualLines(push)) return undefined;
    if (push.hasTies && limits.incrementDuplicateTimestamp) return undefined;
    return FAST_PATHS.pushKernel.take() ? push : undefined;
  } catch (error) {
    // An earlier part of the push may have another error, which the general path reports first.
    if (error instanceof BadRequest) return undefined;
    throw error;
  }
}
