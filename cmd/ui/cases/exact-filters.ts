/** Browser tests that click through the numbers of irregular logs. state/filter.test.ts tries more of them. */
import assert from "node:assert/strict";
import { Random } from "../../../core/sim/random.ts";
import { checkAccessibility } from "../testing/accessibility.ts";
import { uiTest } from "../testing/fixture.ts";
import { generateIrregularLogs } from "../testing/irregular-logs.ts";
import { createStream, push, startUiServer } from "../testing/server.ts";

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
