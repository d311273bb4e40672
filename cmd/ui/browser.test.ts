/**
 * Runs the web UI in a real browser against a real server. The tests live in cases/ and are
 * imported here so that they share one browser and one server.
 */
import "./cases/accessibility.ts";
import "./cases/investigation.ts";
import "./cases/triage.ts";
import "./cases/queries.ts";
import "./cases/saved-searches.ts";
import "./cases/exact-filters.ts";
import "./cases/one-state.ts";
import "./cases/logql.ts";
import "./cases/alerts.ts";
import "./cases/line-list.ts";
import "./cases/live-tail.ts";
import "./cases/operations.ts";
import "./cases/sources.ts";
import "./cases/escaping.ts";
import "./cases/behind-proxy.ts";
import "./cases/trial.ts";
import "./cases/traces.ts";
