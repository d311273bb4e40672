/** Browser tests of an incident whose stack traces were sent line by line. */
import assert from "node:assert/strict";
import { checkAccessibility } from "../testing/accessibility.ts";
import { MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { createStream, push, startUiServer } from "../testing/server.ts";

const TRACE = [
  "2026-01-01 12:00:00 ERROR request failed",
  "java.sql.SQLException: pool is empty (total=10, idle=0, waiting=3)",
  "\tat com.zaxxer.hikari.Pool.get(Pool.java:179)",
  "\tat example.shop.Orders.insert(Orders.java:58)",
  "\tat java.base/java.lang.Thread.run(Thread.java:1583)",
];
const NAMED = /SQLException: pool is empty.*at example\.shop\.Orders\.insert/;

uiTest(
  "a split trace is one row in the overview, the list, the patterns and the outliers",
  async ({ page, user, endMs }) => {
    const server = await startUiServer("auth_enabled: false");
    const atMinute = (minute: number) => Math.round(endMs - (60 - minute) * MINUTE_MS);
    const visit = (query: string) =>
      user.visit(`${server.url}/#q=${encodeURIComponent(query)}&from=${atMinute(0)}&to=${endMs}`);
    const assertOneRow = async (selector: string) => {
      await user.waitForText(NAMED, selector);
      const rows = page.locator(selector, { hasText: /request failed|SQLException|\.java/ });
      assert.equal(await rows.count(), 1, selector);
    };
    try {
      const shop = { app: "shop" };
      const traces = Array.from({ length: 50 }, (_, n) => atMinute(20 + n / 5) + 100);
      await push(server.url, [
        ...Array.from({ length: 2400 }, (_, n) =>
          createStream(shop, [`INFO served order=${n}`], atMinute(n / 40)),
        ),
        // Some shippers give all lines of a trace one timestamp.
        ...traces.map((ms) => ({
          stream: shop,
          values: TRACE.map((line) => [`${ms}000000`, line] as const),
        })),
        createStream({ app: "migrate" }, ["altering table orders"], atMinute(19.6)),
        createStream(
          { job: "dump" },
          Array.from({ length: 80 }, (_, n) =>
            n % 2 ? `tick ${n}` : `payload ${"x".repeat(n % 4 ? 5000 : 60_000)}`,
          ),
          atMinute(50),
        ),
      ]);
      await visit("");
      await assertOneRow(".message");
      await checkAccessibility(page, "trace-overview");
      await user.waitForText("50× error", ".message");
      await user.activate(NAMED);
      await user.waitForText(/^50 lines/, ".result-bar");
      await user.waitForText(NAMED, "#line-0");
      await checkAccessibility(page, "trace-list");
      await page.locator("#line-0").click();
      await user.waitForText(/request failed.*SQLException.*Pool\.get.*Thread\.run/s, ".line.open");
      await checkAccessibility(page, "trace-open");
      await visit('{app="shop"} != "served"');
      await user.activate("Raw");
      await user.waitForText(/^\s*at java.base\S+$/, ".line .text");
      await user.activate("Raw");

      await visit('{app=~".+"}');
      await user.waitForText(/order.*Counted in all/, ".side");
      assert.doesNotMatch(await page.locator(".side").innerText(), /total|idle|waiting/);
      await user.activate("Patterns");
      await assertOneRow(".pattern");
      await user.waitForText("in a sample of", ".side");
      await checkAccessibility(page, "trace-patterns");
      await user.selectMinutes(20, 30);
      await user.activate("What is different here?");
      await assertOneRow("dialog tr");
      await user.waitForText(/First seen.*altering table orders migrate.*1 line/, "dialog");
      await checkAccessibility(page, "trace-outliers");

      await visit('{app="shop"} != "served"');
      await user.activate("Patterns");
      await assertOneRow(".pattern");
      // No line of the trace is left.
      await user.activate("Hide");
      await page.locator(".empty").waitFor();
      await visit('{app="shop"} level=error');
      await user.waitForText(NAMED, "#line-3");
      await user.waitForText(/\+4 lines/, "#line-3");
      await visit('{job="dump"}');
      await user.activate("Patterns");
      await user.waitForText(/^payload.*50%/, ".pattern");
      await user.leave();
    } finally {
      await server.stop();
    }
  },
  { usesNewTab: true },
);
