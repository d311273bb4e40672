/** Bundles the web UI. Every output file except `index.html` has a content hash in its name. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

/** The contents of the bundled files, keyed by file name. */
export type UiFiles = Readonly<Record<string, string>>;

export async function buildUi(): Promise<UiFiles> {
  const folder = import.meta.dirname;
  const { outputs } = await Bun.build({
    entrypoints: [join(folder, "main.tsx")],
    target: "browser",
    minify: true,
    // Code that the first screen does not need is loaded on demand.
    splitting: true,
    naming: { entry: "[name]-[hash].[ext]", chunk: "part-[hash].[ext]" },
    define: { "process.env.NODE_ENV": '"production"' },
  });
  const files: Record<string, string> = {};
  for (const output of outputs) files[output.path.replace(/^.*[\\/]/, "")] = await output.text();
  const findOutputPath = (pattern: RegExp) => {
    const name = Object.keys(files).find((file) => pattern.test(file));
    if (name === undefined) throw new Error(`the UI was built without ${pattern}`);
    return `page/${name}`;
  };
  const index = await readFile(join(folder, "index.html"), "utf8");
  files["index.html"] = index
    .replace("page/main.js", findOutputPath(/^main-\w+\.js$/))
    .replace("page/main.css", findOutputPath(/^main-\w+\.css$/));
  return files;
}
