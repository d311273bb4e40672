/**
 * Runs every role of a cluster on this machine until interrupted.
 *
 * bun scripts/stress/cluster.ts --port 22100 --folder /tmp/cluster --settings limits.yaml
 *
 * `--settings` names a YAML file with configuration for all members, such as `limits_config`.
 */
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { parse } from "yaml";
import { ALL_ROLES, TestCluster } from "../../cmd/testing/cluster.ts";

const { values } = parseArgs({
  options: {
    port: { type: "string", default: "22100" },
    folder: { type: "string" },
    settings: { type: "string" },
  },
});
const folder = values.folder ?? mkdtempSync(join(tmpdir(), "lokits-cluster-"));
const settings = (values.settings && parse(readFileSync(values.settings, "utf8"))) || {};
const port = Number(values.port);
const cluster = new TestCluster({ folder, port, roles: ALL_ROLES, settings });
const stopped = new Promise<void>((stop) => {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop());
});
console.log(`data, settings and logs are in ${folder}`);
await cluster.start();
for (const { name, url } of cluster.members.values()) console.log(`${name.padEnd(16)} ${url}`);
await stopped;
await cluster.stop();
