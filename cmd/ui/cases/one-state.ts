/** Browser tests that the boxes, the result and the address always describe one search. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { Random } from "../../../core/sim/random.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { eventually } from "../../testing/external-programs.ts";
import { formatHourMinute, MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { User } from "../testing/user.ts";

async function readState(page: Page) {
  await new User(page, { byKeyboard: false }).waitUntilSettled();
  return {
    query: await page.locator("#query").inputValue(),
    time: await page.locator("#time").inputValue(),
    // The rest of the status is the duration of the search.
    count: (await page.locator(".result-bar > p").allTextContents()).join().split("·")[0],
    firstLine: await page.locator("#line-0").allTextContents(),
    legend: await page.locator(".volume .legend").allTextContents(),
  };
}

for (let seed = 0; seed < rounds(2); seed++)
  uiTest(
    `after any sequence of actions, a fresh page on the same address shows the same, seed ${seed}`,
    async ({ page, user, open, endMs }) => {
      const fresh = await page.context().newPage();
      const random = new Random(seed);
      const minute = (before: number) => formatHourMinute(endMs - before * MINUTE_MS);
      const click = async (selector: string) => {
        const controls = page.locator(selector).filter({ visible: true });
        const count = await controls.count();
        if (count > 0) await controls.nth(random.int(0, count)).click();
      };
      const queries = ['{app="payments"}', '{app="checkout"} order', "app=web status>=500"];
      const actions: Record<string, () => Promise<unknown>> = {
        search: () => user.fill("Query", random.pick(queries), "Enter"),
        async "type and click"() {
          await user.fill("Query", `${await page.locator("#query").inputValue()} -word`, "Escape");
          const hasValues = await page.locator(".side .value").first().isVisible();
          await (hasValues ? click(".side .value") : user.activate("Run"));
          await page.waitForURL(/word/);
        },
        async "type a time"() {
          await user.fill("Time", `${minute(random.int(30, 50))}-${minute(10)}`);
          await user.activate("Run");
        },
        value: () => click(".side li button[title*='lines with']"),
        level: () => click(".volume .legend :is(input, button)"),
        async zoom() {
          if (!(await page.locator(".bars").isVisible())) return;
          await user.selectMinutes(20, 50);
          await user.activate("Zoom");
        },
        "zoom out": () => click("button:text-is('Zoom out')"),
        undo: () => user.pressKeys("Control+z"),
        redo: () => user.pressKeys("Control+Shift+z"),
        back: async () => page.url() !== firstUrl && (await page.goBack()),
        forward: () => page.goForward(),
        async refresh() {
          await page.getByLabel("Refresh").selectOption("300");
          await page.clock.fastForward(301_000);
          await page.getByLabel("Refresh").selectOption("");
        },
      };
      await page.clock.install();
      await open(queries[0]!);
      await user.waitUntilSettled();
      // A click may ask the server before it starts its search.
      let openRequests = 0;
      page.on("request", () => openRequests++);
      page.on("requestfinished", () => openRequests--);
      page.on("requestfailed", () => openRequests--);
      const firstUrl = page.url();
      const played: string[] = [];
      // Every action occurs once in each run, and undo and Back more often.
      const remaining = [...Object.keys(actions), "value", "undo", "undo", "back"];
      while (remaining.length > 0) {
        played.push(...remaining.splice(random.int(0, remaining.length), 1));
        await actions[played.at(-1)!]!();
        let loadedUrl = "";
        await eventually(async () => {
          const state = await readState(page);
          if (loadedUrl !== page.url())
            await new User(fresh, { byKeyboard: false }).visit((loadedUrl = page.url()));
          assert.deepEqual(state, await readState(fresh), played.join(", "));
          // An action may still be translating its search.
          assert.equal(page.url(), loadedUrl);
          assert.ok(openRequests <= 0);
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
  // The search makes this field, so the click turns its terms into LogQL.
  await open("app=payments level=error");
  await user.fill("Query", "app=payments level=error timeout", "Escape");
  await user.activate(page.locator(".fold[aria-expanded=false]", { hasText: /^detected_level$/ }));
  await page.getByTitle("Only lines with detected_level error").click();
  await page.waitForURL(/timeout.*detected_level=%22error/);
  await user.fill("Time", "2 hrs");
  await user.activate("Run");
  await page.waitForURL(/from=now-2h/);
});

uiTest(
  "typed text stays on another screen, and goes to History if Back replaces it",
  async ({ page, user, open }) => {
    await open('{app="payments"}');
    await user.fill("Query", '{app="web"}', "Enter");
    await page.waitForURL(/web/);
    await user.fill("Query", "unfinished", "Escape");
    for (const name of ["Server", "Search"]) await user.activate(name);
    await user.waitForText("of 9,720 lines");
    assert.equal(await page.locator("#query").inputValue(), "unfinished");
    await page.evaluate(() => history.go(-3));
    await user.waitForText(/^722 lines/, ".result-bar");
    await user.activate("History");
    await user.waitForText("unfinished", "dialog");
  },
  { usesNewTab: true },
);

uiTest(
  "Refresh keeps the sidebar's ticks and text, and the level boxes outlast an empty result",
  async ({ page, user, open }) => {
    await page.clock.install();
    await open('{app="checkout"}');
    await user.fill("Filter fields", "level");
    const tick = page.getByLabel("Select level error");
    await tick.check();
    await page.getByLabel("Refresh").selectOption("300");
    // A refresh is left out while a field of the sidebar has the focus, or lines are being counted.
    await page.getByLabel("Refresh").focus();
    await user.waitUntilSettled();
    await Promise.all([page.waitForRequest(/query_range/), page.clock.fastForward(301_000)]);
    await user.waitUntilSettled();
    await user.waitForText("Apply filter (1)");
    assert.ok(await tick.isChecked());
    assert.equal(await page.getByLabel("Filter fields").inputValue(), "level");

    await user.activate("Only error");
    await user.waitForText(/^102 lines/, ".result-bar");
    await page.locator(".legend.error input").click();
    await user.waitForText("No matching lines");
    await page.locator(".legend.error input:not(:checked)").click();
    await user.waitForText(/^102 lines/, ".result-bar");
  },
  { usesNewTab: true },
);
