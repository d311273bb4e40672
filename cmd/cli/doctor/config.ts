/** The `lokits doctor` checks that need only the configuration and local files. */

import type { Config } from "../../../core/config/config.ts";
import { printPromDuration } from "../../../core/lib/go/duration.ts";
import { msToNs } from "../../../core/model/time.ts";
import { unauthenticatedPorts } from "../../server/auth/open-ports.ts";
import type { CheckedSettings } from "../../server/config.ts";
import { findStartProblems } from "../../server/verify-config.ts";
import { failure, ok, type Probe, warning } from "./probe.ts";

/** Reports settings that would prevent the server from starting or make it log a warning. */
export function configProbe(settings: CheckedSettings): Probe {
  const fix = "correct the setting, or provide the file or folder that it names";
  return {
    check: "config",
    subject: settings.loaded.file ?? "built in",
    fix,
    run: async () => {
      const problems = Object.values(await findStartProblems(settings)).flat();
      const warnings = [...settings.warnings, ...settings.limits.overrides.warnings];
      return [
        ...(problems.length === 0
          ? [ok("valid")]
          : problems.map((text) => failure(`a start would fail: ${text}`, fix))),
        ...warnings.map((text) =>
          warning(text, "review this setting; the server starts with this warning"),
        ),
        ...checkLookback(settings.loaded.config),
      ];
    },
  };
}

/** Warns if lines are stored for longer than queries may look back. */
function checkLookback(config: Config) {
  const lookbackMs = config.ms("limits_config.max_query_lookback");
  const retentionMs = config.bool("compactor.retention_enabled")
    ? config.ms("limits_config.retention_period")
    : 0;
  if (lookbackMs === 0 || lookbackMs >= retentionMs) return [];
  const [lookback, retention] = [lookbackMs, retentionMs].map((ms) =>
    printPromDuration(msToNs(ms)),
  );
  return [
    warning(
      `lines are kept for ${retention}, but queries see only the last ${lookback}`,
      "raise or remove limits_config.max_query_lookback and chunk_store_config.max_look_back_period",
    ),
  ];
}

/** Warns about ports that other machines can reach without authentication. */
export function portsProbe(config: Config): Probe {
  return {
    check: "ports",
    subject: "listeners",
    fix: "correct the server and memberlist blocks",
    run: async () => {
      const open = (await unauthenticatedPorts(config)).filter(({ isLoopback }) => !isLoopback);
      if (open.length === 0) return [ok("none is open to other machines without authentication")];
      return open.map(({ protocol, address, fix }) =>
        warning(`${protocol} ${address} serves unauthenticated callers`, fix),
      );
    },
  };
}
