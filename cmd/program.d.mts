/** Types of program.mjs, which stays JavaScript because Node strips no types below node_modules. */
export const BUNDLES: string;
export const BUN_FLAGS: readonly string[];
export function program(args?: readonly string[]): string;
export function bun(): string;
export function isPinned(executable: string): boolean;
export { SEARCH_ENGINE, SERVER_ENGINE } from "./engine-settings.mjs";
