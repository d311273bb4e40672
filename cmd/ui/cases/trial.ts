/** Browser tests of a read-only server beside a Loki that has flushed only some of its streams. */
import assert from "node:assert/strict";
import { inFolder, lokits, startServer } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { MINUTE_MS, uiTest } from "../testing/fixture.ts";

uiTest(
  "a trial opens on flushed lines, and reports no silence after them",
  ({ page, user }) =>
    inFolder(async (cwd) => {
      for (const [app, lastAge] of Object.entries({ busy: 1, quiet: 30 })) {
        const stdin = Array.from({ length: 600 - 2 * lastAge }, (_, index) => {
          const time = new Date(Date.now() - (300 - index / 2) * MINUTE_MS);
          return `${time.toISOString()} served\n`;
        }).join("");
        await lokits(["ingest", "--store=bucket", `--label=app=${app}`, "-"], { cwd, stdin });
      }
      const server = await startServer(["--read-only", "--store=bucket"], { cwd });
      try {
        await user.visit(server.url);
        await user.waitForText(/Read-only trial.*2 services.* 240 lines/);
        assert.doesNotMatch(await page.locator("body").innerText(), /incomplete|complete hour/);
        await checkAccessibility(page, "trial");
        await user.visit(`${server.url}/#from=now-1h&to=now`);
        await user.waitForText(/the last 3h are incomplete.*2 services/);
        assert.doesNotMatch(await page.locator("main").innerText(), /No lines since/);
        await user.activate("Show the last complete hour");
        await user.waitForText(/2 services.* 240 lines/);
      } finally {
        await user.leave();
        await server.stop();
      }
    }),
  { usesNewTab: true },
);
