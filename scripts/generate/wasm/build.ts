/**
 * Builds the WebAssembly modules (kernels) for CRC-32C, snappy, line counting and scanning into
 * kernels.gen.ts. Run it with `npm run wasm`. The output is committed, so that installing needs no
 * assembler.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compileString } from "assemblyscript/asc";
import loadWabt from "wabt";
import { CRC32C_FUNCTION } from "./crc32c.ts";
import { FOLD_FUNCTION, FOLD_REACH } from "./crc32c-fold.ts";
import { LINE_COUNT } from "./line-count.ts";
import { DECODE } from "./snappy-decode.ts";
import { ENCODE } from "./snappy-encode.ts";

export const KERNELS_FILE = join(import.meta.dirname, "../../../core/lib/bytes/kernels.gen.ts");

export async function generateKernels(): Promise<string> {
  const wabt = await loadWabt();
  const assemble = (name: string, ...functions: string[]) => {
    const text = `(module (memory (export "memory") 1) ${functions.join("\n")})`;
    const module = wabt.parseWat(name, text);
    module.validate();
    const base64 = Buffer.from(module.toBinary({}).buffer).toString("base64");
    return `export const ${name}: string = "${base64}";\n`;
  };
  return [
    "/** Generated from scripts/generate/wasm by `npm run wasm`. Do not edit. */\n",
    `export const FOLD_REACH = ${FOLD_REACH};\n`,
    assemble("CRC32C_WASM", CRC32C_FUNCTION, FOLD_FUNCTION),
    assemble("SNAPPY_WASM", CRC32C_FUNCTION, DECODE, ENCODE),
    assemble("LINE_COUNT_WASM", LINE_COUNT),
    `export const SCAN_WASM: string = "${await compile("scan.as")}";\n`,
  ].join("");
}

/** Compiles AssemblyScript that allocates nothing, and returns the module in base64. */
async function compile(file: string): Promise<string> {
  const source = readFileSync(join(import.meta.dirname, file), "utf8");
  const { binary, stderr } = await compileString(source, {
    optimizeLevel: 3,
    runtime: "stub",
    enable: ["simd"],
    initialMemory: 3,
  });
  if (!binary) throw new Error(`${file} does not compile: ${stderr}`);
  return Buffer.from(binary).toString("base64");
}

if (import.meta.main) writeFileSync(KERNELS_FILE, await generateKernels());
