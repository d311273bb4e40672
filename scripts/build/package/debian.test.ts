import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runTool, StagingDir } from "./files.ts";

const GENERATOR = "usr/lib/systemd/system-generators/lokits-generator";
const DEFAULTS = readFileSync(join(import.meta.dirname, "debian/default"), "utf8");

function generateGroups(defaults: string, groups = ["adm", "docker", "systemd-journal"]): string[] {
  using root = new StagingDir();
  root.copy(join(import.meta.dirname, "debian/lokits-generator"), GENERATOR);
  root.write("etc/default/lokits", defaults);
  root.write("etc/group", groups.map((name) => `${name}:x:1:\n`).join(""));
  root.write("run/lokits.service.d/empty.conf", "");
  runTool(["sh", join(root.path, GENERATOR), join(root.path, "run")]);
  const settings = runTool(["sh", "-c", "cat run/lokits.service.d/*.conf"], root.path);
  return settings.match(/(?<=^SupplementaryGroups=).*/gm) ?? [];
}

test("the service gets only the existing groups that LOKITS_COLLECT needs", () => {
  const uncommented = DEFAULTS.replace("#LOKITS_COLLECT", "LOKITS_COLLECT");
  assert.deepEqual(generateGroups(DEFAULTS), []);
  assert.deepEqual(generateGroups(uncommented), ["docker", "systemd-journal"]);
  assert.deepEqual(generateGroups(uncommented, ["systemd-journal"]), ["systemd-journal"]);
  assert.deepEqual(generateGroups('LOKITS_COLLECT="/var/log/docker/*.log,/srv/*"\n'), ["adm"]);
});
