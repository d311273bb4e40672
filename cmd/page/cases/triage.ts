/** From the overview to the cause, with controls that keep every matching line. */
import assert from "node:assert/strict";
import { inspect } from "../testing/inspect.ts";
import { push, streamOf } from "../testing/shop-server.ts";
import { MINUTE, pageTest, SHOP } from "../testing/stage.ts";

pageTest(
  "the overview leads to the failing service and its cause",
  async ({ page, user, open }) => {
    await open("");
    await user.sees(
      /^payments.*More errors.*timeout after 3s.*has expired/,
      "li.service:first-child",
    );
    await inspect(page, "overview");
    await user.presses(/timeout after 3s/);
    await user.sees(/^102 lines/, ".result-bar");
  },
  { byKeyboard: true },
);

pageTest("values and groups are counted over the whole range", async ({ page, user, open }) => {
  await open(SHOP);
  await user.presses(/^order/);
  await user.sees("712 more", ".side");
  await page.getByLabel("Group by").selectOption("app");
  await page.getByLabel("Step").selectOption("600");
  await user.sees("web 9,720", ".legend");
  assert.ok(Number(await page.locator(".bars").getAttribute("aria-valuemax")) <= 6);
  for (const name of ["Select app payments", "Select app database", "Only the 2 selected"])
    await user.presses(name);
  await user.sees("of 1,442 lines");
  await user.presses("Chart by order");
  await user.sees("8 series");
  await page.locator(".u-over").hover();
  await user.sees(/\d\d:\d\d/, ".tooltip");
  await user.presses("History");
  await user.presses(SHOP);
  await user.sees("of 12,602 lines");
});

pageTest(
  "an id is found in metadata and in text, whatever labels the streams have",
  async ({ page, user, url, open, endMs }) => {
    const id = "7c1e55aa90b3";
    const ms = endMs - 300 * MINUTE;
    await push(url, [
      { stream: { otel: "orders" }, values: [[`${ms}000000`, "Order stored", { trace_id: id }]] },
      streamOf(
        { unit: "proxy" },
        [`trace_id=${id}`, `{"trace_id":"${id}"}`, `retry [${id}]`],
        ms - 1,
      ),
    ]);
    await open("order stored", { from: `${ms - MINUTE}000000`, to: `${ms + MINUTE}000000` });
    await user.presses(page.locator("#line-0"));
    await user.presses(`Find ${id} in all streams`);
    await user.sees(/^4 lines/, ".result-bar");
    await page.locator("#line-1 .text").selectText();
    await user.presses("Exclude");
    await user.sees(/^3 lines/, ".result-bar");
    await user.writes("Query", `trace_id=${id}`, "Enter");
    await user.sees(/^3 lines/, ".result-bar");

    await push(url, [streamOf({ unit: "proxy" }, [`late trace_id=${id}`], ms + 1)]);
    await page.getByLabel("Refresh").selectOption("5");
    await user.sees(/^4 lines/, ".result-bar");
    await page.getByLabel("Refresh").selectOption("");
    await user.presses("Overview");
    await user.sees(/proxy.*4 lines.*other streams.*1 line/, "ol");
  },
);
