/** Decides from the configuration whether a server runs the ruler, and what the ruler can do. */

import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import type { Route } from "../../../core/server/http/route.ts";
import type { Feature } from "../../../core/server/http/services.ts";
import { ruleStorageOpener } from "./rule-storage.ts";
import { findDefaultRuleFolder } from "./stray-rules.ts";

/** As in Loki, a target with several roles omits the ruler if there is no rule storage. */
export function dropRulerWithoutStorage(roles: readonly Role[], config: Config): readonly Role[] {
  if (!roles.includes("ruler") || ruleStorageOpener(config) !== undefined) return roles;
  const folder = findDefaultRuleFolder(config);
  if (folder !== undefined)
    throw new BadRequest(
      `the rules in ${folder} would no longer be evaluated: set ruler.storage to a bucket or to that directory, or remove it`,
    );
  if (roles.length > 1) return roles.filter((role) => role !== "ruler");
  throw new BadRequest(
    "-target=ruler needs rule storage: ruler.storage.type local with a directory, s3, gcs or azure",
  );
}

/**
 * Reports to the web UI whether rules can be edited and notifications are sent, and if not, which
 * setting to change. `routes` are the HTTP routes that this process serves.
 */
export function listRulerFeatures(config: Config, routes: readonly Route[]): Feature[] {
  return [describeRuleEditing(config, routes), describeNotifications(config)];
}

function describeRuleEditing(config: Config, routes: readonly Route[]): Feature {
  const storage = ruleStorageOpener(config);
  const requirements = [
    { setting: "ruler.storage", on: storage !== undefined },
    { setting: "ruler.enable_api", on: config.bool("ruler.enable_api") },
    { setting: "target", on: routes.some(({ path }) => path === "/loki/api/v1/rules") },
    { setting: "ruler.storage.local.writable", on: !storage?.isReadOnly },
  ];
  const firstUnmet = requirements.find(({ on }) => !on);
  return { name: "rule_editing", ...(firstUnmet ?? requirements[0]!) };
}

function describeNotifications(config: Config): Feature {
  const setting = "ruler.alertmanager_url";
  const on = config.text(setting) !== "" || config.text("ruler.webhook_url") !== "";
  return { name: "notifications", on, setting };
}

/** Whether rule queries run in this process instead of on a query frontend. */
export function evaluatesLocally(config: Config): boolean {
  return config.text("ruler.evaluation.mode") === "local";
}
