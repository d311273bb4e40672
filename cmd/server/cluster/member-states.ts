/** What a ring says of an ingester in each phase of its life. */
import type { IngesterPhase } from "../../../core/ingest/ingester/lifecycle.ts";

export const MEMBER_STATES: Readonly<Record<IngesterPhase["name"], string>> = {
  new: "PENDING",
  replaying: "PENDING",
  running: "ACTIVE",
  stopping: "LEAVING",
  stopped: "LEAVING",
};
