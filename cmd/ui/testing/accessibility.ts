/**
 * Checks in browser tests that the current screen meets the WCAG 2.2 AA accessibility rules, in the
 * light and the dark theme and on a phone. Set LOKITS_SCREENS to a folder to save a screenshot of
 * each.
 */
import assert from "node:assert/strict";
// Automated accessibility rules: https://github.com/dequelabs/axe-core.
import axe from "axe-core";
import type { Page } from "playwright-core";

const WCAG = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];

export async function checkAccessibility(page: Page, name: string): Promise<void> {
  await page.waitForFunction(() => document.querySelector(".pending") === null);
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const problems: string[] = [];
  const check = async (variant: string, rules: string[]) => {
    problems.push(
      ...(await page.evaluate(findViolations, rules)).map((text) => `${name}, ${variant}: ${text}`),
    );
    const folder = process.env["LOKITS_SCREENS"];
    if (folder) await page.screenshot({ path: `${folder}/${name}-${variant}.png` });
  };
  const size = page.viewportSize()!;
  await check("light", WCAG);
  // The theme affects only the colour rules, and the width only the size rules.
  await page.emulateMedia({ colorScheme: "dark" });
  await check("dark", ["color-contrast", "link-in-text-block"]);
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize({ width: 320, height: 640 });
  await check("narrow", ["target-size", "scrollable-region-focusable"]);
  await page.setViewportSize(size);
  assert.deepEqual(problems, []);
}

/** Runs in the browser. */
async function findViolations(runOnly: string[]): Promise<string[]> {
  // The second frame starts only after the first has been laid out and painted.
  await new Promise(requestAnimationFrame);
  await new Promise(requestAnimationFrame);
  const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({
    runOnly,
    preload: false,
    resultTypes: ["violations"],
  });
  const tooWide = [...document.querySelectorAll("html, dialog > .stack")].filter(
    (container) => container.scrollWidth > container.clientWidth,
  );
  return [
    ...violations.map(({ id, nodes: [node] }) => `${id} at ${node?.html}: ${node?.failureSummary}`),
    ...tooWide.map(({ tagName }) => `${tagName} scrolls sideways`),
  ];
}
