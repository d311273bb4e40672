/** The ring state for each phase of the ingester's lifecycle. */
import type { IngesterPhase } from "../../../core/ingest/ingester/lifecycle.ts";

export const MEMBER_STATES: Readonly<Record<IngesterPhase["name"], string>> = {
  new: "PENDING",
  replaying: "PENDING",
  running: "ACTIVE",
  stopping: "LEAVING",
  stopped: "LEAVING",
};
