/** Browser tests of the line list: paging, wrapping, find, and folding. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { ALL_SHOP_LOGS, uiTest } from "../testing/fixture.ts";
import { createStream, push } from "../testing/server.ts";
import { KEYS } from "../testing/user.ts";

async function waitForRowInView(page: Page, row: number): Promise<void> {
  await page.waitForFunction((id) => {
    const [list, line] = ["#lines", `#line-${id}.current:not(.visually-hidden)`].map((name) =>
      document.querySelector(name)?.getBoundingClientRect(),
    );
    return list && line && line.top >= list.top - 1 && line.bottom <= list.bottom + 1;
  }, row);
}

uiTest("the list loads pages on scroll and keeps the DOM small", async ({ page, user, open }) => {
  // The demo shop has 14,402 lines, which load in pages of 1,000.
  await open(ALL_SHOP_LOGS);
  await user.pressKeys(KEYS.nextLine, "End");
  await user.waitForText("2,000 of 14,402 lines");
  await user.activate("Load all");
  await user.waitForText(/^14,402 lines/, ".result-bar");
  await user.pressKeys(KEYS.nextLine, "End");
  await waitForRowInView(page, 14_401);
  const elementCount = await page.locator("*").count();
  assert.ok(elementCount < 500, `${elementCount} elements`);
  await user.fill("Find in loaded lines", "CERTIFICATE", "Shift+Enter", "Escape");
  await user.waitForText("2 found");
  await user.waitForText("has expired", ".current");
  await user.pressKeys(KEYS.previousMatch);
  await user.waitForText("was renewed", ".current");
});

uiTest(
  "the list keeps the current row visible when rows are tall",
  async ({ page, user, open }) => {
    // This pod has 500 lines of about 1 kB each.
    await open('{pod="archive-1"}', { from: "now-7d", wrap: "1" });
    await user.pressKeys(KEYS.nextLine);
    for (const [key, row] of [
      ["End", 499],
      [KEYS.previousLine, 498],
      ["Home", 0],
    ] as const) {
      await user.pressKeys(key);
      await waitForRowInView(page, row);
    }
  },
);

uiTest(
  "the list collapses repeats and stack traces, truncates lines and expands JSON",
  async ({ page, user, open, url, endMs }) => {
    const lines = [
      "server started",
      ...Array<string>(30).fill("retry"),
      "panic\n\tat a\n\tat b",
      `${"x".repeat(9000)}end`,
      '{"cart":["tea"]}',
    ];
    await push(url, [createStream({ app: "folded" }, lines, endMs - 1)]);
    await open('{app="folded"}');
    await user.activate("View");
    await user.activate("Collapse repeated lines");
    // Rows are listed newest first: the JSON, the long line, the panic, the retries and the start.
    await user.waitForText("×30retry", "#line-3");
    await user.waitForText(/panic\+2 lines$/, "#line-2");
    // Close the menu, and expand the first row.
    await user.pressKeys("Escape", KEYS.nextLine, "Enter");
    await user.activate("JSON tree");
    await user.waitForText("0 tea", ".tree");
    await user.pressKeys(KEYS.nextLine, "Enter");
    await user.activate(/^Show all/);
    await user.waitForText(/xend$/, ".text");
    await user.pressKeys(KEYS.showContext);
    await user.activate("Back to the last restart");
    await user.waitForText("server started", "dialog li:first-child");
    // Turn single-key shortcuts off, after which they no longer move the selection.
    await user.pressKeys("Escape", KEYS.help);
    await user.activate("Enable single-key shortcuts");
    await user.pressKeys("Escape", KEYS.nextLine);
    assert.equal(await page.locator(".current").getAttribute("id"), "line-1");
  },
);

uiTest(
  "a line shows its message first, its raw text on request, and links",
  async ({ page, user, open, url, endMs }) => {
    const line = JSON.stringify({
      time: "2026-01-02T03:04:05Z",
      level: "error",
      order: "a/b&c",
      stack: "Error\n at pay",
      msg: "declined",
    });
    await push(url, [createStream({ app: "readable" }, [line], endMs - 1)]);
    await open("app=readable");
    assert.equal(await page.locator(".text").textContent(), "declined+2 lines order=a/b&c");
    await user.pressKeys(KEYS.nextLine, "Enter");
    await user.waitForText("at pay", ".text details[open]");
    // The shared test server defines this link in `page.links`.
    assert.equal(
      await page.getByText("Open order").getAttribute("href"),
      "https://orders.test/a%2Fb%26c?app=readable",
    );
    await user.activate("Raw");
    assert.equal(await page.locator(".text").textContent(), line);
  },
);
