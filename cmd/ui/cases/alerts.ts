/** Browser tests of numeric fields, and of creating and editing alerts. */
import assert from "node:assert/strict";
import { readRuleFile } from "../../../core/ruler/rules/parse.ts";
import { ChatService } from "../../../fixtures/ruler/chat-services.ts";
import { inFolder, startServer } from "../../testing/process.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import {
  type Fixture,
  formatHourMinute,
  MINUTE_MS,
  mouseAndKeyboardTest,
  uiTest,
} from "../testing/fixture.ts";
import { push, shopStreams } from "../testing/server.ts";

mouseAndKeyboardTest(
  "a range of a field's distribution filters the lines",
  async ({ page, user, open }) => {
    // The demo shop's web service has 9,720 lines. The slowest are 102 failed checkouts of 3,005 ms
    // each, which make up the last bar.
    await open("app=web");
    await user.activate(/^took_ms/);
    await user.activate(/^Chart average/);
    await user.waitForText("max 3,005", ".numeric");
    const bars = page.locator(".bars");
    if (user.byKeyboard) {
      await user.tabTo(bars);
      await user.pressKeys("End", "Enter");
    } else {
      await bars.click({ position: { x: (await bars.boundingBox())!.width - 3, y: 20 } });
    }
    await user.waitForText(/^102 lines/, ".result-bar");
    assert.equal(await page.locator("#query").inputValue(), "app=web took_ms>=3000 took_ms<5000");
    if (!user.byKeyboard) await checkAccessibility(page, "numeric");
    await user.activate("All values");
    await user.waitForText("of 9,720 lines");
  },
);

uiTest(
  "without writable rules, an alert is previewed and copied as YAML",
  async ({ page, user, open, endMs }) => {
    await open("app=payments level=error");
    await user.activate("Create alert");
    // The errors last from 25 to 15 minutes before the end, and each counts for 5 minutes.
    const period = [24, 10]
      .map((minutes) => formatHourMinute(endMs - minutes * MINUTE_MS))
      .join(".*");
    await user.waitForText(new RegExp(`Would have fired once.*${period}`));
    await user.fill("Threshold", "1000");
    await user.waitForText("Would not have fired");
    await user.waitForText("ruler.storage.local.writable", ".warning");
    assert.equal(await page.getByText("Save alert").count(), 0);
    await user.activate("Copy as YAML");
    const { groups, problems } = readRuleFile(await user.readClipboard());
    assert.deepEqual(problems, []);
    assert.match(groups[0]!.rules[0]!.expr, /^sum\(count_over_time\(\{app="payments"\}.* > 1000$/);
    const { labels, annotations } = groups[0]!.rules[0]!;
    const { app, lokits_search } = Object.fromEntries([...labels, ...annotations]);
    assert.deepEqual([app, lokits_search], ["payments", "app=payments level=error"]);
  },
);

uiTest(
  "a search across services alerts for each, unless it watches for silence",
  async ({ page, user, open }) => {
    await open("level=error");
    await user.activate("Create alert");
    await user.waitForText(/Would have fired.*payments/, "dialog");
    await page.getByLabel("Condition").selectOption("below");
    assert.equal(await page.locator("dialog").getByLabel("Group by").inputValue(), "");
  },
);

uiTest(
  "on the default server, a latency regression is found and gets an alert without LogQL",
  (fixture) =>
    inFolder(async (cwd) => {
      const server = await startServer([], { cwd });
      try {
        await push(server.url, shopStreams(Date.now()));
        await fixture.user.visit(server.url);
        await fixture.user.waitForText(/^web.*102 errors/, "li.service");
        await createLatencyAlert(fixture);
        await editAndDeleteAlert(fixture);
        await fixture.user.leave();
      } finally {
        await server.stop("SIGKILL");
      }
    }),
  { usesNewTab: true, expectedErrors: /status of 40[04]/ },
);

/**
 * Finds the demo shop's search service, which became slow with version 2.4.0, and creates an alert
 * on its latency.
 */
async function createLatencyAlert({ page, user }: Fixture): Promise<void> {
  await user.activate("Search");
  await page.getByLabel("Chart", { exact: true }).selectOption("took_ms");
  await page.locator(".numeric").getByLabel("Group by").selectOption("app");
  await user.activate(page.locator(".numeric").getByTitle("Only lines with app search"));
  await user.waitForText("version=2.4.0", "#line-0");
  await user.activate("Create alert");
  await user.waitForText("Would have fired once: search");
  await checkAccessibility(page, "create-alert");
  await user.fill("Name", "Slow 5% /search", "Enter");
  await user.waitForText("web-ui / Slow 5% /search", ".rule");

  // A second alert of that name must not replace the first.
  await page.goBack();
  await user.activate("Create alert");
  await user.waitForText("Would have fired");
  await user.fill("Name", "Slow 5% /search", "Enter");
  await user.waitForText("Choose another name");
  await user.pressKeys("Escape");
  await user.activate("Alerts");
}

async function editAndDeleteAlert({ page, user }: Fixture): Promise<void> {
  await user.activate(/^Edit Slow/);
  const yaml = await page.locator("dialog textarea").inputValue();
  const saveWith = async (from: string, to: string) => {
    await user.fill("Rule group as YAML", yaml.replace(from, to));
    await user.activate("Save");
  };
  await saveWith("name: Slow", "name: Fast");
  await user.waitForText("cannot be renamed");
  await saveWith("interval", "intervall");
  await user.waitForText("line 2: field intervall not found");
  await checkAccessibility(page, "edit-rule");
  // This edit is valid, and the short interval makes the alert fire during the test.
  await saveWith("interval: 1m", "interval: 1s");
  await user.waitForText(/firing.*p95 of took_ms is \d{3}/, ".rule");
  await user.waitForText(/search.* fires above \d+$/, ".rule summary");
  await user.waitForText('"version":"2.4.0"', ".rule .snippet");
  await checkAccessibility(page, "firing-alert");
  for (const name of [/^Edit Slow/, "Delete", "Delete the group"]) await user.activate(name);
  await user.waitForText("no rules yet");
}

uiTest(
  "a rule that has never been evaluated is not shown as inactive",
  async ({ page, open }) => {
    const rule = {
      name: "New",
      query: "vector(1)",
      labels: {},
      state: "inactive",
      health: "unknown",
    };
    const groups = [{ name: "New", file: "web-ui", rules: [rule] }];
    await page.route("**/prometheus/api/v1/rules", (route) =>
      route.fulfill({ json: { data: { groups } } }),
    );
    await open("", { screen: "alerts" });
    assert.equal(await page.locator(".rule .badge").textContent(), "not evaluated yet");
  },
  { usesNewTab: true },
);

uiTest(
  "a test notification reaches the chat, and each receiver shows its last error",
  ({ page, user }) =>
    inFolder(async (cwd) => {
      const chat = new ChatService("slack", Date.now);
      let isRevoked = true;
      await using services = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: (request) => {
          const { pathname } = new URL(request.url);
          if (pathname.endsWith("/alerts")) return new Response("<b>down</b>", { status: 503 });
          return isRevoked
            ? new Response(`no_service ${pathname}`, { status: 404 })
            : chat.handle(request);
        },
      });
      const flags = [
        `-ruler.webhook-url=${services.url}hooks/s3cret`,
        "-ruler.webhook-format=slack",
        `-ruler.alertmanager-url=${services.url}`,
      ];
      const server = await startServer(flags, { cwd });
      try {
        await user.visit(server.url);
        await user.activate("Alerts");
        await user.waitForText(/Slack.*nothing sent yet/, ".receiver");
        await user.activate("Send test");
        await user.waitForText(/Slack.*failing.*404: no_service/, ".receiver");
        await user.waitForText(/Alertmanager.*failing.*503: <b>down<\/b>/, ".receiver");
        isRevoked = false;
        await user.activate("Send test");
        await user.waitForText("The test failed for 1 of 2 receivers");
        await user.waitForText(/Slack.*working.*last delivery.*no_service/, ".receiver");
        assert.equal(chat.messages.length, 1);
        assert.match(chat.messages[0]!.text, /This is a test/);
        assert.doesNotMatch((await page.content()) + server.log(), /s3cret/);
        await checkAccessibility(page, "receivers");
        await user.leave();
      } finally {
        await server.stop("SIGKILL");
      }
    }),
  { usesNewTab: true },
);

uiTest(
  "without a receiver, the alerts screen says how to add one",
  async ({ page, user, open }) => {
    await open("", { screen: "alerts" });
    await user.waitForText(/notifies nobody.*ruler.webhook_url/);
    assert.equal(await page.getByText("Send test").count(), 0);
    await checkAccessibility(page, "no-receivers");
  },
);

uiTest(
  "an edit survives a stray click and Back, and an empty group named .. can be deleted",
  ({ page, user }) =>
    inFolder(async (cwd) => {
      const server = await startServer([], { cwd });
      try {
        const body = '{name: "..", rules: []}';
        await fetch(`${server.url}/loki/api/v1/rules/tests`, { method: "POST", body });
        await user.visit(`${server.url}/#screen=server`);
        for (const name of ["Alerts", "Edit .."]) await user.activate(name);
        await user.fill("Rule group as YAML", "edited");
        await page.mouse.click(2, 2);
        await Promise.all([
          page.waitForEvent("dialog").then((question) => question.dismiss()),
          page.evaluate(() => history.back()),
        ]);
        await page.waitForURL(/screen=alerts/);
        assert.equal(await page.locator("dialog textarea").inputValue(), "edited");
        for (const name of ["Delete", "Delete the group"]) await user.activate(name);
        await page.getByText("has no rules").waitFor({ state: "detached" });
        await user.leave();
      } finally {
        await server.stop("SIGKILL");
      }
    }),
  { usesNewTab: true },
);
