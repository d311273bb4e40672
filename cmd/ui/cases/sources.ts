/** Tests how the web UI shows the sources of `serve --collect`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { MockDocker } from "../../agent/testing/mock-docker.ts";
import { inFolder, startServer } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { uiTest } from "../testing/fixture.ts";

uiTest(
  "an empty server shows why a source fails, and then its containers",
  ({ page, user }) =>
    inFolder(async (cwd) => {
      const docker = new MockDocker();
      const socket = join(cwd, "docker.sock");
      const sources = [`--collect=docker:${socket}`, "--collect=./<i>/*.log"];
      const server = await startServer(sources, { cwd });
      try {
        await user.visit(server.url);
        await user.waitForText(/failing.*start Docker/, ".collected");
        await user.waitForText("<i>/*.log: no file matches", ".collected");
        await checkAccessibility(page, "first-use-sources");
        docker.start("shop-web-1");
        docker.write("shop-web-1", "served\n");
        docker.start("silent", { hasNoLogs: true });
        await docker.listen(socket);
        await user.activate("Server");
        await user.waitForText("1 line since startup", ".collected");
        await user.waitForText(/silent: .*json-file/, ".collected .warning");
        await user.activate(page.getByText("2 containers"));
        assert.match(await page.locator(".collected table").innerText(), /shop-web-1\s+running/);
        await checkAccessibility(page, "server-sources");
      } finally {
        await user.leave();
        await server.stop("SIGKILL");
        docker.close();
      }
    }),
  { usesNewTab: true },
);

uiTest(
  "the printed link signs a browser in for later visits, without a cookie",
  ({ page, user }) =>
    inFolder(async (cwd) => {
      const server = await startServer(["--collect=./*.log"], { cwd });
      try {
        // With this header, the server does not trust the account that runs the browser.
        await page.context().setExtraHTTPHeaders({ "X-Real-IP": "127.0.0.1" });
        await user.visit(server.url);
        await user.waitForText("Sign in to");
        await page.goto(/http\S+key=\w+/.exec(server.log())![0]);
        await user.waitForText("no file matches", ".collected");
        assert.doesNotMatch(page.url(), /key=/);
        assert.deepEqual(await page.context().cookies(), []);
        await page.evaluate(() => sessionStorage.clear());
        await user.visit(server.url);
        await user.waitForText("no file matches", ".collected");
      } finally {
        await user.leave();
        await server.stop("SIGKILL");
      }
    }),
  { usesNewTab: true, expectedErrors: /status of 401/ },
);
