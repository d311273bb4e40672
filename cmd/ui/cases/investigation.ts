/**
 * Browser tests of investigating an incident: finding its cause, sharing it, comparing periods,
 * tracing a request and downloading. They use a generated hour of logs from an online shop, whose
 * payments fail for ten minutes.
 */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { gunzipSync } from "node:zlib";
import { checkAccessibility } from "../testing/accessibility.ts";
import {
  ALL_SHOP_LOGS,
  formatHourMinute,
  MINUTE_MS,
  mouseAndKeyboardTest,
  uiTest,
} from "../testing/fixture.ts";
import { savePicture } from "../testing/pictures.ts";
import { shopStreams } from "../testing/server.ts";
import { KEYS } from "../testing/user.ts";

const CAUSE = "the certificate of pay.example has expired";

mouseAndKeyboardTest(
  "find the cause of errors at a given time",
  async ({ page, user, open, endMs }) => {
    // The payment outage begins 25 minutes before the end of the hour.
    await open(ALL_SHOP_LOGS);
    await user.fill("Time", formatHourMinute(endMs - 25 * MINUTE_MS), "Enter");
    await user.waitForText(/1,000 of 2,\d+ lines/);
    if (user.byKeyboard) {
      await user.pressKeys(KEYS.nextError);
      await user.waitForText("status=502", ".line.error.current");
      // The warning is beyond the first page.
      await user.pressKeys(KEYS.nextWarning);
    } else {
      await user.activate(/^payments/);
      await user.activate(page.getByTitle("Only lines with level warn"));
      await user.waitForText(/^1 line/, ".result-bar");
      await user.activate(page.locator(".line.warn"));
    }
    await user.waitForText(CAUSE, ".line.current");
    await user.activate("Show context", KEYS.showContext);
    await user.waitForText(CAUSE, "dialog .marked");
    // The context has the line itself and 20 neighbouring lines.
    assert.equal(await page.locator("dialog li").count(), 21);
    if (!user.byKeyboard) await checkAccessibility(page, "around");
    await user.activate("20 earlier");
    await page.locator("dialog li").nth(40).waitFor();
    // The last option widens the context to all streams of the namespace.
    await user.tabTo(page.getByLabel("Streams", { exact: true }));
    await user.pressKeys("End");
    await user.waitForText("web", "dialog .source");
    await user.waitForText(CAUSE, "dialog .marked");
  },
);

mouseAndKeyboardTest(
  "a shared link restores the view and the selected line",
  async ({ page, user, open }) => {
    await open('{app="checkout"}', { from: "now-3h", to: "now", cols: "order:8" });
    await user.activate(page.locator("#line-0"), KEYS.nextLine);
    const text = await page.locator(".current .headline").innerText();
    await user.activate("Copy link", KEYS.copyLink);
    const link = await user.readClipboard();
    assert.doesNotMatch(link, /now/);
    await user.visit(link);
    await user.waitForText(text, ".line.marked");
    await user.waitForText(/^A-\d+$/, ".marked .column");
    // The linked line is found even when the query no longer matches it.
    await user.visit(link.replace("&from", "!=%22order%22&from"));
    await user.waitForText(text, "dialog .marked");
  },
);

mouseAndKeyboardTest(
  "compare an error spike with the rest of the range",
  async ({ page, user, open }) => {
    await open(ALL_SHOP_LOGS);
    // In minutes 35 to 45, 102 orders fail. Each is an error in web, checkout and payments.
    await user.waitForText("error 306");
    await user.selectMinutes(35, 45);
    await user.activate("What is different here?");
    // The top row says where the errors are. Their level only repeats why the time was selected.
    await user.waitForText(
      /^app (payments|checkout).*share of the failures33%0%/,
      "dialog tbody tr:first-child",
    );
    assert.equal(await page.locator("dialog tr", { hasText: /^level/ }).count(), 0);
    await user.waitForText("pay.example: timeout after 3s", "dialog");
    await user.waitForText(/^new .*payment failed.*order=<_>/, "dialog tr");
    if (!user.byKeyboard) await savePicture(page, "outliers", "dialog");
    if (!user.byKeyboard) await checkAccessibility(page, "difference");
    // A row opens the lines that it counted, which are those of the selected time.
    const counted = await page.locator("dialog tbody .count").first().innerText();
    await user.activate(page.locator("dialog tbody .entry").first());
    await user.waitForText(new RegExp(`^${counted}`), ".result-bar");
  },
);

mouseAndKeyboardTest(
  "compare the matches of a search with the other lines",
  async ({ user, open }) => {
    await open("app=web status>=500");
    await user.activate("Compare with other lines");
    await user.waitForText(
      "102 lines matching the search, compared with the other 9,618",
      "dialog",
    );
    await user.waitForText(/path.\/checkout.*100%6%/, "dialog tbody tr");
  },
);

mouseAndKeyboardTest("trace a request across services", async ({ page, user, open }) => {
  await open('{app="checkout"} |= "A-1420"');
  await (user.byKeyboard
    ? user.pressKeys(KEYS.nextLine, "Enter")
    : user.activate(page.locator("#line-0")));
  await user.activate("Find A-1420 in all streams");
  await user.waitForText(/^5 lines/, ".result-bar");
  assert.deepEqual(await page.locator(".source").allTextContents(), [
    "web",
    "checkout",
    "payments",
    "database",
    "checkout",
  ]);
  assert.deepEqual(await page.locator("mark").allTextContents(), Array(5).fill("A-1420"));
});

mouseAndKeyboardTest(
  "a download includes lines that are not loaded",
  async ({ page, user, open, endMs }) => {
    await open('{app="checkout"}');
    await user.activate("Download");
    await user.activate("JSON lines");
    if (user.byKeyboard) await user.activate("Compress with gzip");
    const [file] = await Promise.all([page.waitForEvent("download"), user.activate("Save file")]);
    const bytes = await readFile(await file.path());
    const lines = String(user.byKeyboard ? gunzipSync(bytes) : bytes)
      .trimEnd()
      .split("\n");
    const { values } = shopStreams(endMs).find(({ stream }) => stream["app"] === "checkout")!;
    assert.deepEqual(
      lines.map((line) => JSON.parse(line).line),
      values.map(([, line]) => line),
    );
    await user.waitForText("Saved 1,440 lines");
  },
);

uiTest("the chart zooms in and out, and switches levels off and on", async ({ user, open }) => {
  // Checkout logs 24 lines a minute, or 1,440 in all: 102 errors and 1,338 info lines.
  await open('{app="checkout"}');
  await user.activate(/^info 1,/);
  await user.waitForText(/^102 lines/, ".result-bar");
  await user.activate("info");
  await user.waitForText("1,000 of 1,440 lines");
  // The legend reloads after the lines, and its buttons move when this level reappears.
  await user.waitForText("1,338", ".legend.info");
  await user.activate("Only error");
  await user.waitForText(/^102 lines/, ".result-bar");
  await user.activate("All levels");
  await user.waitForText("1,000 of 1,440 lines");
  await user.selectMinutes(0, 10);
  await user.activate("Zoom");
  await user.waitForText(/^240 lines/, ".result-bar");
  await user.pressKeys("Backspace");
  await user.waitForText("1,000 of 1,440 lines");
});

uiTest("a pattern is hidden, and Back shows it again", async ({ page, user, open }) => {
  await open('{app="payments"}');
  await user.activate("Patterns");
  await user.waitForText("charged", ".pattern");
  await checkAccessibility(page, "patterns");
  await user.activate("Hide");
  // Hiding "charged" leaves 102 failed payments and the two lines about the certificate.
  await user.waitForText(/^104 lines/, ".result-bar");
  await page.goBack();
  await user.waitForText(/^722 lines/, ".result-bar");
});
