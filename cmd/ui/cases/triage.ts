/**
 * Browser tests of incident triage: navigating from the overview to the cause, counting field
 * values, and finding an ID across all streams.
 */
import assert from "node:assert/strict";
import { checkAccessibility } from "../testing/accessibility.ts";
import { ALL_SHOP_LOGS, MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { savePicture } from "../testing/pictures.ts";
import { createStream, push } from "../testing/server.ts";

uiTest(
  "the overview leads to the failing service and its cause",
  async ({ page, user, open }) => {
    await open("");
    await user.waitForText(
      /^payments.*More errors.*timeout after 3s.*has expired/,
      "li.service:first-child",
    );
    await user.waitForText(/102× error.*1× warn/, ".messages");
    await savePicture(page, "overview");
    await checkAccessibility(page, "overview");
    await user.activate(/timeout after 3s/);
    // In the demo shop's logs, 102 payments time out.
    await user.waitForText(/^102 lines/, ".result-bar");
  },
  { byKeyboard: true },
);

uiTest("values and groups are counted over the whole range", async ({ page, user, open }) => {
  await open(ALL_SHOP_LOGS);
  await user.activate(/^order/);
  // The demo shop has 720 orders, of which the sidebar lists eight.
  await user.waitForText("712 more", ".side");
  await page.getByLabel("Group by").selectOption("status");
  // The legend shows each value with its count: 102 lines have status 502.
  await user.waitForText("502 102", ".legend");
  await page.getByLabel("Group by").selectOption("app");
  await page.getByLabel("Step").selectOption("600");
  await user.waitForText("web 9,720", ".legend");
  // The hour has six steps of 600 seconds.
  assert.ok(Number(await page.locator(".bars").getAttribute("aria-valuemax")) <= 6);
  for (const name of ["Select app payments", "Select app database", "Apply filter (2)"])
    await user.activate(name);
  // Payments has 722 lines, and the database has 720.
  await user.waitForText("of 1,442 lines");
  await user.activate("Chart by order");
  await user.waitForText("8 series");
  // `.u-over` is the plot area of the uPlot chart.
  await page.locator(".u-over").hover();
  await user.waitForText(/\d\d:\d\d/, ".tooltip");
  await user.activate("History");
  await user.activate(ALL_SHOP_LOGS);
  await user.waitForText("of 14,402 lines");
});

uiTest(
  "an id is found in metadata and in text, whatever labels the streams have",
  async ({ page, user, url, open, endMs }) => {
    const id = "7c1e55aa90b3";
    // This time is well before the demo hour, so the range holds only this test's lines.
    const ms = endMs - 300 * MINUTE_MS;
    await push(url, [
      { stream: { otel: "orders" }, values: [[`${ms}000000`, "Order stored", { trace_id: id }]] },
      createStream(
        { unit: "proxy" },
        [`trace_id=${id}`, `{"trace_id":"${id}"}`, `retry [${id}]`],
        ms - 1,
      ),
    ]);
    await open("order stored", { from: `${ms - MINUTE_MS}000000`, to: `${ms + MINUTE_MS}000000` });
    await user.activate(page.locator("#line-0"));
    await user.activate(`Find ${id} in all streams`);
    await user.waitForText(/^4 lines/, ".result-bar");
    await page.locator("#line-1 .text").selectText();
    await user.activate("Exclude");
    await user.waitForText(/^3 lines/, ".result-bar");
    // As a field, the ID matches the metadata, logfmt and JSON lines, but not the "retry" line.
    await user.fill("Query", `trace_id=${id}`, "Enter");
    await user.waitForText(/^3 lines/, ".result-bar");

    // Refreshing every five seconds picks up a line that arrives later.
    await push(url, [createStream({ unit: "proxy" }, [`late trace_id=${id}`], ms + 1)]);
    await page.getByLabel("Refresh").selectOption("5");
    await user.waitForText(/^4 lines/, ".result-bar");
    await page.getByLabel("Refresh").selectOption("");
    await user.activate("Overview");
    await user.waitForText(/proxy.*4 lines.*other streams.*1 line/, "ol");
  },
);
