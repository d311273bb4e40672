/**
 * Builds the index segment settings of CLI commands. Index segments are the search
 * indexes that let queries skip data.
 */

import type { SegmentSettings } from "../../core/storage/store/bucket.ts";
import { startSegmentBuild } from "../platform/background.ts";

export function createCliSegmentSettings(enabled = true): SegmentSettings {
  return { enabled, startBuild: startSegmentBuild };
}
