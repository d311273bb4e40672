/** Browser tests that the boxes, the result and the address always describe one search. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { Random } from "../../../core/sim/random.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { eventually } from "../../testing/external-programs.ts";
import { formatHourMinute, MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { User } from "../testing/user.ts";

async function readState(page: Page) {
  await page.locator("main[data-phase=ready]").waitFor();
  return {
    query: await page.locator("#query").inputValue(),
    time: await page.locator("#time").inputValue(),
    firstLine: await page.locator("#line-0").allTextContents(),
    levels: await page.locator(".volume .legend label").allTextContents(),
  };
}

uiTest(
  "after any sequence of actions, a fresh page on the same address shows the same",
  async ({ page, user, open, endMs }) => {
    const fresh = await page.context().newPage();
    const random = new Random(1);
    const minute = (before: number) => formatHourMinute(endMs - before * MINUTE_MS);
    const click = async (selector: string) => {
      const control = page.locator(selector).first();
      if (await control.isVisible()) await control.click();
    };
    const actions = [
      () => user.fill("Query", random.pick(['{app="payments"}', '{app="orders"} order']), "Enter"),
      () => click(".side .value"),
      () => click(".volume .legend input"),
      () => user.pressKeys("Control+z"),
      async () => {
        await user.fill("Time", `${minute(random.int(30, 50))}-${minute(10)}`);
        await user.activate("Run");
      },
      async () => void (page.url() !== firstUrl && (await page.goBack())),
    ];
    await open('{app="payments"}');
    const firstUrl = page.url();
    for (let step = 0; step < rounds(14); step++) {
      await (actions[step] ?? random.pick(actions))();
      await eventually(async () => {
        await readState(page);
        await new User(fresh, { byKeyboard: false }).visit(page.url());
        await fresh.waitForLoadState("networkidle");
        assert.deepEqual(await readState(page), await readState(fresh), `step ${step}`);
      });
    }
  },
  { usesNewTab: true },
);

uiTest("a click keeps the typed words, and Run the typed time", async ({ page, user, open }) => {
  await open('{app="payments"}');
  await user.fill("Query", '{app="payments"} order');
  await user.pressKeys("Escape");
  await page.locator(".side .value").first().click();
  await page.waitForURL(/order&/);
  await user.fill("Time", "2 hrs");
  await user.activate("Run");
  await page.waitForURL(/from=now-2h/);
});
