/** Types of program.mjs, which Node 20 runs as it is. */
export const BUNDLES: string;
export const BUN_FLAGS: readonly string[];
export function program(args?: readonly string[]): string;
export function bun(): string;
export function isPinned(executable: string): boolean;
export { SEARCH_ENGINE, SERVER_ENGINE } from "./engine-settings.mjs";
