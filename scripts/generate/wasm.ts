/**
 * Compiles the AssemblyScript in core/lib/bytes/kernels into the WebAssembly modules of
 * kernels.gen.ts. Run it with `npm run wasm`. The output is committed, so that installing needs no
 * compiler.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { main as runCompiler } from "assemblyscript/asc";

export const KERNELS_FILE = join(import.meta.dirname, "../../core/lib/bytes/kernels.gen.ts");

/** The initial memory of each module, in pages of 64 KiB. */
const MEMORY_PAGES = {
  crc32c: 1,
  csv: 1,
  snappy: 1,
  scan: 35,
  tokenize: 56,
  extract: 72,
  push: 202,
};
/** The kernels allocate nothing, so they need no runtime. */
const COMPILER_FLAGS = ["-O3", "--runtime", "stub", "--enable", "simd", "--outFile", "kernel.wasm"];

export async function generateKernels(): Promise<string> {
  let text = "/** Generated from core/lib/bytes/kernels by `npm run wasm`. Do not edit. */\n";
  for (const [name, pages] of Object.entries(MEMORY_PAGES))
    text += `export const ${name.toUpperCase()}_WASM: string = "${await compile(name, pages)}";\n`;
  return text;
}

/** Returns the module in base64. */
async function compile(name: string, pages: number): Promise<string> {
  let base64 = "";
  const args = [`${name}.ts`, "--initialMemory", String(pages), ...COMPILER_FLAGS];
  const { error, stderr } = await runCompiler(args, {
    readFile: readSource,
    writeFile(_path, binary) {
      base64 = Buffer.from(binary).toString("base64");
    },
  });
  if (error) throw new Error(`${name}.as does not compile: ${error.message}\n${stderr}`);
  return base64;
}

/** The compiler asks for `.ts` files. Ours end in `.as`, so that TypeScript's tools skip them. */
function readSource(name: string): string | null {
  const path = join(KERNELS_FILE, "../kernels", name.replace(/\.ts$/, ".as"));
  return existsSync(path) ? readFileSync(path, "utf8") : null;
}

if (import.meta.main) writeFileSync(KERNELS_FILE, await generateKernels());
