/** Accessibility tests of the search screen and its dialogs, in both themes and down to 320 px. */

import assert from "node:assert/strict";
import { checkAccessibility } from "../testing/accessibility.ts";
import { ALL_SHOP_LOGS, uiTest } from "../testing/fixture.ts";
import { savePicture } from "../testing/pictures.ts";
import { KEYS } from "../testing/user.ts";

uiTest(
  "the search screen is accessible, and its screenshots are small",
  async ({ page, user, open }) => {
    await open("namespace=shop -GET");
    await user.waitForText(/1,000 of 5,\d+ lines/);
    // Arrange the screenshot: select the demo shop's payment outage, and expand an error line.
    await user.selectMinutes(35, 45);
    await page.mouse.move(0, 0);
    await user.pressKeys(KEYS.nextError);
    await user.waitForText("status=502", ".line.current");
    // Scroll down by 13 rows of 24 px.
    await page.locator("#lines").evaluate((list) => list.scrollBy(0, 13 * 24));
    await user.pressKeys(KEYS.nextError, "Enter");
    await user.waitForText("Show context");
    await page.locator("#lines").blur();
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      const screenshot = await page.screenshot();
      assert.ok(screenshot.length <= 200_000, `${screenshot.length} bytes`);
      await savePicture(page, colorScheme);
    }
    await checkAccessibility(page, "search");
  },
);

uiTest("dialogs are accessible and restore focus when closed", async ({ page, user, open }) => {
  await open('{app="payments"} |= "certificate"', { cols: "level" });
  // Each path lists the controls that open one dialog.
  for (const path of [
    ["Share"],
    ["Saved"],
    ["Download"],
    ["Keyboard shortcuts"],
    ["Table"],
    ["View", "Columns"],
    ["View", "Plain text"],
  ]) {
    for (const name of path) await user.activate(name);
    await page.locator("dialog").waitFor();
    await checkAccessibility(page, path.at(-1)!.toLowerCase());
    await user.pressKeys("Escape");
    await page
      .getByRole("button", { name: path[0]!, exact: true })
      .and(page.locator(":focus"))
      .waitFor();
  }
  // The chosen theme must survive a reload.
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await user.activate("Toggle theme");
  await page.reload();
  assert.notEqual(await background(), light);
  await user.activate("Toggle theme");
  await user.activate("View");
  await checkAccessibility(page, "view");
  await user.fill("Time", "soon", "Enter");
  await user.waitForText("Invalid time range");
  await checkAccessibility(page, "time");
});

uiTest(
  "on a phone, the lines start in the upper half and the fields open as a sheet",
  async ({ page, user, open }) => {
    await page.setViewportSize({ width: 320, height: 640 });
    await open(ALL_SHOP_LOGS);
    await user.waitForText("error", ".legend");
    const { y } = (await page.locator("#line-0").boundingBox())!;
    assert.ok(y < 320, `the first line is at ${y} px`);
    await user.activate("Fields");
    await user.waitForText("payments", "dialog");
    await checkAccessibility(page, "sheet");
    await user.activate(/^payments/);
    // The payments service logs about one line for each of the shop's 720 orders.
    await user.waitForText(/^72\d lines/, ".result-bar");
  },
  { usesNewTab: true },
);

uiTest("an empty result explains its cause", async ({ page, user, open }) => {
  await open('{app="payments"} |= "error" | json | total > 1000');
  // The first filter keeps the 102 failed payments, but no total exceeds 1000.
  await user.waitForText(/\|= "error"102/, "tr");
  await checkAccessibility(page, "filtered");
  await user.fill("Query", '{app="nothing"}', "Enter");
  await user.waitForText("No stream has these labels");
  // This pod's 500 lines are three days old, so they are outside the time range.
  await user.fill("Query", '{pod="archive-1"}', "Enter");
  await user.activate("Jump to newest");
  await user.waitForText(/^500 lines/, ".result-bar");
});
