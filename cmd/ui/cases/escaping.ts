/** Browser test that markup and control characters in lines and labels render as inert text. */

import assert from "node:assert/strict";
import { checkAccessibility } from "../testing/accessibility.ts";
import { uiTest } from "../testing/fixture.ts";
import { createStream, push } from "../testing/server.ts";
import { KEYS } from "../testing/user.ts";

const COLOURED = [1, 2, 3, 4, 5, 6, 7].map((hue) => `\x1b[3${hue}mhue`).join(" ");

/** Each sample is the text to push and, if it differs, the text that the UI must display. */
const SAMPLES: readonly (readonly [sent: string, shown?: string])[] = [
  // UTF-8 has no lone surrogates, so the server stores U+FFFD. A JSON escape can still put one in a
  // field.
  ['{"half":"a\\ud800b","link":"https://docs.test/a javascript:alert(1)"}'],
  ["a\ud800b", "a\ufffdb"],
  ['<img src=x onerror="alert(1)"><script>alert(1)</script>&amp;'],
  ["abc\u202edef\u2066", "abc⟪U+202E⟫def⟪U+2066⟫"],
  ["nul\0 \x1b[2J\r", "nul␀ ␛[2J␍"],
  [COLOURED, COLOURED.replaceAll("\x1b", "␛")],
];

uiTest(
  "markup, ANSI codes, bidirectional controls, lone surrogates and NUL appear as written",
  async ({ page, user, open, url, endMs }) => {
    await push(
      url,
      SAMPLES.map(([sent], index) =>
        createStream({ app: "odd", label: sent }, [sent], endMs - 1 - index),
      ),
    );
    const shown = SAMPLES.map(([sent, shown = sent]) => shown);
    await open('{app="odd"}');
    await user.waitForText("hue", ".text .ansi-red");
    await user.pressKeys(KEYS.nextLine, "Enter");
    await user.waitForText("a⟪U+D800⟫b", ".text");
    // A field has the value that a filter sees, and the parser gives none for a lone surrogate.
    await user.waitForText("half", ".field");
    const links = await page
      .locator("#lines a")
      .evaluateAll((all: HTMLAnchorElement[]) => all.map(({ href, rel }) => `${href} ${rel}`));
    assert.deepEqual([...new Set(links)], ["https://docs.test/a noreferrer"]);
    await checkAccessibility(page, "odd");
    await user.activate("Raw");
    await user.activate("View");
    await user.activate("ANSI colours");
    for (const selector of [".text", ".source", ".value"])
      assert.deepEqual(await page.locator(selector).allTextContents(), shown, selector);
    assert.equal(await page.locator("body :is(img, script)").count(), 0);
    // The samples with markup, bidirectional controls and NUL must also work as filters.
    for (const index of [2, 3, 4]) {
      await user.activate(page.locator(".value").nth(index));
      await user.waitForText(/^1 line/, ".result-bar");
      assert.equal(await page.locator(".text").textContent(), shown[index]);
      await page.goBack();
      await user.waitForText(/^6 lines/, ".result-bar");
    }
  },
);
