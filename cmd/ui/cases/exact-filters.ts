/** Browser tests that click through the numbers of irregular logs. state/filter.test.ts tries more of them. */
import assert from "node:assert/strict";
import type { Locator } from "playwright-core";
import { Random } from "../../../core/sim/random.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { sum } from "../state/service-health.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { type Fixture, MINUTE_MS, uiTest } from "../testing/fixture.ts";
import { generateIrregularLogs } from "../testing/irregular-logs.ts";
import { createStream, push, startUiServer } from "../testing/server.ts";
import { formatCount } from "../text/format-number.ts";

uiTest(
  "on irregular logs, a click opens the lines that were counted",
  async ({ page, user }) => {
    const server = await startUiServer("auth_enabled: false");
    const logs = generateIrregularLogs(new Random(1), 300);
    const count = (matches: (log: (typeof logs)[number]) => boolean) => logs.filter(matches).length;
    const visit = (query = '{host="h1"}', rest = "") =>
      user.visit(`${server.url}/#q=${encodeURIComponent(query)}${rest}`);
    const expectLines = (lines: number) =>
      user.waitForText(new RegExp(`^${lines} lines`), ".result-bar");
    try {
      await push(server.url, [
        createStream(
          { host: "h1" },
          logs.map(({ line }) => line),
        ),
      ]);
      await visit();
      await user.activate(page.locator(".fold", { hasText: /^status$/ }));
      const value = page.getByTitle("Only lines with status 500", { exact: true });
      const failed = count(({ status }) => status === "500");
      assert.equal(await value.getAttribute("data-about"), `${failed}`);
      await value.click();
      await expectLines(failed);
      await user.pressKeys("Control+z");
      await expectLines(logs.length);

      await user.activate("Patterns");
      const pattern = page.getByRole("group", { name: "Processing order <_>", exact: true });
      await pattern.getByText("Hide").click();
      await expectLines(count(({ line }) => !/^Processing order \d+$/.test(line)));
      await user.waitForText("card declined", ".pattern");
      await checkAccessibility(page, "hidden-pattern");

      await visit("host=db7");
      await expectLines(count(({ innerHost }) => innerHost === "db7"));
      await visit('{host="h1"} | decolorize | line_format "x {{__line__}}"');
      await page.locator("#line-0").click();
      await user.activate("Show context");
      await page.locator("dialog .marked").waitFor();
      await visit('{host="h1"}', "&chart=duration(took)");
      await user.waitForText(`leave out ${count(({ took }) => took === "5000")} lines`, ".warning");
      await checkAccessibility(page, "left-out");
      await user.leave();
    } finally {
      await server.stop();
    }
  },
  { usesNewTab: true },
);

/** Each opens what shows one kind of number, and returns a random one of them. */
const COUNTS: Record<string, (fixture: Fixture, random: Random) => Promise<Count>> = {
  async value({ page }, random) {
    const name = random.pick(["status", "user", "id", "took", "host_extracted"]);
    await page.locator(".fold", { hasText: new RegExp(`^${name}$`) }).click();
    const row = await pick(
      page.locator(`.side li:has([title^="Only lines with ${name} "])`),
      random,
    );
    const only = row.locator(".value");
    return {
      text: await only.getAttribute("data-about"),
      only,
      exclude: row.getByTitle(/^Exclude/),
    };
  },
  async level({ page }, random) {
    const row = await pick(page.locator(".volume .legend"), random);
    const text = await row.locator("b").innerText();
    return { text, only: row.getByText("only"), exclude: row.locator("input") };
  },
  async "legend row"({ page }, random) {
    await page.locator(".volume").getByLabel("Group by").selectOption("user");
    const row = await pick(page.locator(".volume .legend:has(.dot):has(button)"), random);
    return { text: await row.locator("b").innerText(), only: row.getByText("only") };
  },
  async bar({ page, user }, random) {
    await user.activate("Table");
    const row = await pick(page.locator("dialog tbody tr", { hasText: /:\d\d0*[1-9]/ }), random);
    const cells = await row.locator(".number").allTextContents();
    return { text: `${sum(cells.map(Number))}`, only: row.locator("button") };
  },
  async pattern({ page, user }, random) {
    await user.activate("Patterns");
    const row = await pick(page.locator('.pattern:has(b[title*="line"])'), random);
    const text = await row.locator("b").getAttribute("title");
    return { text, only: row.getByText("Only these"), exclude: row.getByText("Hide") };
  },
  async outlier({ page, user }, random) {
    await user.selectMinutes(30, 45);
    await user.activate("What is different here?");
    await page.locator("dialog:has(tr):not(:has(.count:text('…')))").waitFor();
    const counted = page.locator("small:has(.count)", { hasNotText: "elsewhere" });
    const row = await pick(page.locator("dialog tr", { has: counted }), random);
    return {
      text: await row.locator(".count").innerText(),
      only: row.locator(".entry"),
      exclude: row.getByTitle(/^Exclude/),
      total: parseCount(await page.locator("dialog .muted").first().innerText()),
    };
  },
  async "overview message"({ page, user }, random) {
    await user.activate("Overview");
    const only = await pick(page.locator(".message", { hasText: "×" }), random);
    return { text: await only.innerText(), only };
  },
};

interface Count {
  /** Starts with the number. */
  readonly text: string | null;
  readonly only: Locator;
  readonly exclude?: Locator;
  /** The lines among which it was counted, if these are not all lines. */
  readonly total?: number;
}

async function pick(rows: Locator, random: Random): Promise<Locator> {
  await rows.first().waitFor();
  return rows.nth(random.int(0, await rows.count()));
}

function parseCount(text: string | null): number {
  return Number.parseInt(text!.replace(",", ""), 10);
}

// The browser counts the smaller result itself, and the server the larger one.
for (const size of [400, 1200])
  uiTest(
    `every kind of number opens its lines, and Exclude the others, among ${size} irregular lines`,
    async (fixture) => {
      const { user, endMs } = fixture;
      const server = await startUiServer("auth_enabled: false");
      const random = new Random(size);
      const startMs = endMs - 60 * MINUTE_MS;
      const values = generateIrregularLogs(random, size).map(
        ({ line }, index) => [`${startMs + (index * 60 * MINUTE_MS) / size}000000`, line] as const,
      );
      const expectLines = (lines: number) =>
        user.waitForText(new RegExp(`^(1,000 of )?${formatCount(lines)} line`), ".result-bar");
      // The patterns of the larger result are shares of a sample.
      const kinds = Object.entries(COUNTS).filter(([kind]) => size < 1000 || kind !== "pattern");
      try {
        await push(server.url, [{ stream: { host: "h1" }, values }]);
        for (let round = 0; round < rounds(1); round++)
          for (const [, findCount] of kinds)
            for (const isExcluded of [false, true]) {
              await user.visit(`${server.url}/#q={host="h1"}&from=${startMs}&to=${endMs}`);
              await expectLines(size);
              await user.waitUntilSettled();
              const { text, only, exclude, total = size } = await findCount(fixture, random);
              await (isExcluded ? exclude! : only).click();
              await expectLines(isExcluded ? total - parseCount(text) : parseCount(text));
              if (exclude === undefined) break;
            }
        await user.leave();
      } finally {
        await server.stop();
      }
    },
    { usesNewTab: true },
  );

uiTest(
  "a mistake in a query is answered with its remedy",
  async ({ page, user, open }) => {
    await open('{app="web"}');
    const quantile = (parameter: number, name: string) =>
      `quantile_over_time(${parameter}, {app="web"} | json | unwrap ${name} [5m]) by ()`;
    for (const [query, remedy] of [
      [quantile(95, "status"), /quantile_over_time\(0\.95/],
      [quantile(0.5, "statsu"), /did you mean unwrap status\?/],
      ["{app=\"web\"} |= 'x'", /^use double quotes/],
      ['sum by app (rate({app="web"}[1m]))', /^put labels in parentheses/],
    ] as const) {
      await user.fill("Query", query, "Enter");
      await user.waitForText(remedy, ".error-message, .warning");
    }
    await checkAccessibility(page, "remedy");
  },
  { expectedErrors: /status of 400/ },
);
