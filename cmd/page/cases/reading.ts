/** Reading logs: find the cause, share it, see what is different, follow a request, take all of it. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { gunzipSync } from "node:zlib";
import { inspect } from "../testing/inspect.ts";
import { shopStreams } from "../testing/shop-server.ts";
import { clockOf, job, MINUTE, pageTest, SHOP } from "../testing/stage.ts";

const CAUSE = "the certificate of pay.example has expired";

job("job 1: what went wrong at a time", async ({ page, user, open, endMs }) => {
  await open(SHOP);
  await user.writes("Time", clockOf(endMs - 25 * MINUTE), "Enter");
  await user.sees(/1,000 of 2,\d+ lines/);
  if (user.byKeyboard) {
    await user.keys("e");
    await user.sees("error", ".line.current");
    // It lies behind the first page.
    await user.keys("w");
  } else {
    await user.presses(/^payments/);
    await user.presses(page.getByTitle("Only lines with level warn"));
    await user.sees(/^1 line/, ".result-bar");
    await user.presses(page.locator(".line.warn"));
  }
  await user.sees(CAUSE, ".line.current");
  await user.presses("Lines around", "c");
  await user.sees(CAUSE, "dialog .marked");
  assert.equal(await page.locator("dialog li").count(), 21);
  if (!user.byKeyboard) await inspect(page, "around");
  await user.presses("20 earlier");
  await page.locator("dialog li").nth(40).waitFor();
  await user.reaches(page.getByLabel("Streams", { exact: true }));
  await user.keys("End");
  await user.sees("web", "dialog .source");
  await user.sees(CAUSE, "dialog .marked");
});

job("job 3: a link shows others the same", async ({ page, user, open }) => {
  await open('{app="checkout"}', { from: "now-3h", to: "now", cols: "order:8" });
  await user.presses(page.locator("#line-0"), "j");
  const text = await page.locator(".current .text").innerText();
  await user.presses("Copy link", "y");
  const link = await user.pastes();
  assert.doesNotMatch(link, /now/);
  await user.visits(link);
  await user.sees(text, ".line.marked");
  await user.sees(/^A-\d+$/, ".marked .column");
  // The line is found even when the query does not have it any more.
  await user.visits(link.replace("&from", "!=%22order%22&from"));
  await user.sees(text, "dialog .marked");
});

job("job 6: errors jumped, what is different", async ({ page, user, open }) => {
  await open(SHOP);
  await user.sees("error 204");
  await user.selects(35, 45);
  await user.presses("What is different here?");
  await user.sees(/^level error\d+%(0|<1)%/, "dialog tbody tr:first-child");
  await user.sees("pay.example: timeout after 3s", "dialog");
  await user.sees(/^new .*payment failed.*order=<_>/, "dialog tr");
  if (!user.byKeyboard) await inspect(page, "difference");
  await user.presses("Only lines with level error");
  // Half of them are JSON, half logfmt.
  await user.sees(/^204 lines/, ".result-bar");
});

job("job 7: one request in all services", async ({ page, user, open }) => {
  await open('{app="checkout"} |= "A-1420"');
  await (user.byKeyboard ? user.keys("j", "Enter") : user.presses(page.locator("#line-0")));
  await user.presses("Find A-1420 in all streams");
  await user.sees(/^5 lines/, ".result-bar");
  assert.deepEqual(await page.locator(".source").allTextContents(), [
    "web",
    "checkout",
    "payments",
    "database",
    "checkout",
  ]);
  assert.deepEqual(await page.locator("mark").allTextContents(), Array(5).fill("A-1420"));
});

job("job 9: a download has every line, loaded or not", async ({ page, user, open, endMs }) => {
  await open('{app="checkout"}');
  await user.presses("Download");
  await user.presses("JSON lines");
  if (user.byKeyboard) await user.presses("Compress with gzip");
  const [file] = await Promise.all([page.waitForEvent("download"), user.presses("Save the file")]);
  const bytes = await readFile(await file.path());
  const lines = String(user.byKeyboard ? gunzipSync(bytes) : bytes)
    .trimEnd()
    .split("\n");
  const { values } = shopStreams(endMs).find(({ stream }) => stream["app"] === "checkout")!;
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).line),
    values.map(([, line]) => line),
  );
  await user.sees("Saved 1,440 lines");
});

pageTest("the chart zooms in and out, and switches levels off and on", async ({ user, open }) => {
  await open('{app="checkout"}');
  await user.presses(/^info 1,/);
  await user.sees(/^102 lines/, ".result-bar");
  await user.presses("info");
  await user.sees("1,000 of 1,440 lines");
  await user.presses("Only error");
  await user.sees(/^102 lines/, ".result-bar");
  await user.presses("All levels");
  await user.sees("1,000 of 1,440 lines");
  await user.selects(0, 10);
  await user.presses("Zoom");
  await user.sees(/^240 lines/, ".result-bar");
  await user.keys("Backspace");
  await user.sees("1,000 of 1,440 lines");
});

pageTest("a pattern is hidden, and Back shows it again", async ({ page, user, open }) => {
  await open('{app="payments"}');
  await user.presses("Patterns");
  await user.sees("charged", ".pattern");
  await inspect(page, "patterns");
  await user.presses("Hide");
  await user.sees(/^104 lines/, ".result-bar");
  await page.goBack();
  await user.sees(/^722 lines/, ".result-bar");
});
