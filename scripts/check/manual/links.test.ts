/** Checks that relative links and images in Markdown files have existing targets, and that no page is about an earlier release. */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { FENCE, markdownFiles, ROOT, readPage } from "./pages.ts";

/** Matches the target of a Markdown link or an HTML attribute, unless it has a URL scheme. */
const RELATIVE_LINK = /(?<=\]\(|\b(?:src|srcset|href)=")(?!\w+:)[^)"\s]+/g;

/** Returns the links of a page, except for those in code. */
function findRelativeLinks(page: string): { target: string; anchor: string | undefined }[] {
  const prose = readPage(page)
    .replaceAll(FENCE, "")
    .replaceAll(/`[^`\n]*`/g, "");
  return (prose.match(RELATIVE_LINK) ?? []).map((link) => {
    const [path, anchor] = link.split("#");
    return { target: path ? join(dirname(page), path) : page, anchor };
  });
}

/** Returns the anchors that GitHub generates for a page's headings. */
function listAnchors(page: string): string[] {
  const headings =
    readPage(page)
      .replaceAll(FENCE, "")
      .match(/(?<=^#+ ).*/gm) ?? [];
  return headings.map((text) =>
    text
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

test("links in all Markdown files lead to existing files and headings", () => {
  const directories = ["docs", "cmd", "core", "adapters", "scripts", "fixtures"];
  const pages = [
    ...markdownFiles(".", false),
    ...directories.flatMap((name) => markdownFiles(name)),
  ];
  const broken: string[] = [];
  for (const page of pages) {
    for (const { target, anchor } of findRelativeLinks(page)) {
      if (!existsSync(join(ROOT, target))) broken.push(`${page}: ${target}`);
      else if (anchor && !listAnchors(target).includes(anchor))
        broken.push(`${page}: ${target}#${anchor}`);
    }
  }
  assert.deepEqual(broken, []);
});

test("the manual's index links every page", () => {
  const listed = new Set(findRelativeLinks("docs/README.md").map(({ target }) => target));
  assert.deepEqual(
    markdownFiles("docs").filter((page) => !listed.has(page)),
    ["docs/README.md"],
  );
});

test("the pages that the program, the alerts and the chart name exist", () => {
  const sources = ["docs/chart", "docs/examples", "cmd", "core", "adapters", "scripts/build"]
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true }).map((name) => `${folder}/${name}`),
    )
    .filter((path) => /\.(tsx?|mjs|yaml|json|tpl|txt|conf|service)$/.test(path));
  const links = sources.flatMap((source) =>
    Array.from(readPage(source).matchAll(/(?<![\w/])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)),
  );
  assert.ok(links.some(([link]) => link === "docs/runbook.md#lokitsdown"));
  const broken = links.filter(
    ([, page = "", anchor]) =>
      !existsSync(join(ROOT, page)) || (anchor && !listAnchors(page).includes(anchor)),
  );
  assert.deepEqual(
    broken.map(([link]) => link),
    [],
  );
});

test("only the changelog names earlier releases", () => {
  const [, ...earlier] = readPage("CHANGELOG.md").match(/(?<=^## )[\d.]+/gm)!;
  assert.ok(earlier.length > 0);
  const naming = ["README.md", ...markdownFiles("docs")].flatMap((page) =>
    // A value in an example response says nothing about that release.
    (readPage(page).match(/(?<!"lokits-|[\d.])\d+(\.\d+)+/g) ?? [])
      .filter((version) => earlier.includes(version))
      .map((version) => `${page}: ${version}`),
  );
  assert.deepEqual(naming, []);
});
