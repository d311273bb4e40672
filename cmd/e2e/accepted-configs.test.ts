/**
 * Regression tests for unusual configuration files that Loki accepts, and for the defaults that
 * depend on whether a file is given.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const FIXTURE_DIR = resolve(import.meta.dirname, "../../fixtures/serving");

/** Starts and stops a server, and returns its log. */
async function captureLog(file: string, ...flags: string[]): Promise<string> {
  return await inFolder(async (cwd) => {
    const server = await startServer([`-config.file=${join(FIXTURE_DIR, file)}`, ...flags], {
      cwd,
    });
    assert.equal(await server.stop(), 0);
    return server.log();
  });
}

/** Defines a test that starts a server with the fixture `file` and expects a matching log line. */
function testStartsAndLogs(file: string, expected: RegExp, ...flags: string[]): void {
  test(`${file} starts`, async () => assert.match(await captureLog(file, ...flags), expected));
}

// These files use `${...}` with environment expansion, are encoded in UTF-16, and set a retention
// period without enabling retention.
testStartsAndLogs("expand-env-default/comment.yaml", /lokits started/, "-config.expand-env");
testStartsAndLogs("utf16-config/config.yaml", /lokits started/);
testStartsAndLogs(
  "retention-silent/config.yaml",
  /msg="limits_config\.retention_period 720h deletes nothing: compactor\.retention_enabled is false"/,
);

test("-verify-config accepts the keys that Loki supports but does not document", async () => {
  const names = readdirSync(join(FIXTURE_DIR, "hidden-config-keys"));
  // This guards against passing because the fixtures are missing.
  assert.ok(names.length > 15);
  await Promise.all(
    names.map(async (name) => {
      const file = join(FIXTURE_DIR, "hidden-config-keys", name);
      const { code, stderr } = await lokits(["serve", `-config.file=${file}`, "-verify-config"]);
      assert.equal(code, 0, `${basename(name)}: ${stderr}`);
    }),
  );
});
testStartsAndLogs("hidden-config-keys/frontend.address.yaml", /lokits started/);

test("the Logs Drilldown features are enabled only without a configuration file or with -compatibility=3", async () => {
  await inFolder(async (cwd) => {
    // Returns the label names of a pushed line, followed by ", patterns" if the patterns route
    // works.
    const listFeatures = async (...args: string[]) => {
      const server = await startServer(args, { cwd });
      // The runs share a data directory, so each needs its own stream.
      const app = `app${Math.random()}`;
      await pushLines(server.url, { app }, [[BigInt(Date.now()) * 1_000_000n, "level=error no"]]);
      const query = new URLSearchParams({ query: `{app="${app}"}` });
      const read = async (path: string) =>
        (await (await fetch(`${server.url}/loki/api/v1/${path}?${query}`)).json()) as {
          data: { result: { stream: Record<string, string> }[] };
        };
      const [{ stream }] = (await read("query_range")).data.result as [{ stream: object }];
      const patterns = await read("patterns").catch(() => undefined);
      await server.stop();
      const names = Object.keys(stream).sort().join(" ");
      return patterns?.data === undefined ? names : `${names}, patterns`;
    };
    const allFeatures = "app detected_level service_name, patterns";
    assert.equal(await listFeatures(), allFeatures);
    assert.equal(await listFeatures(), allFeatures, "after a restart on the same data");
    // The fixture stands for any file that does not mention these features.
    const file = `-config.file=${join(FIXTURE_DIR, "retention-silent/config.yaml")}`;
    assert.equal(await listFeatures(file), "app");
    assert.equal(await listFeatures(file, "-compatibility=3"), allFeatures);
  });
});
