/** The user's display preferences. They are not part of links. */
import { persistedBoolean, persistedString } from "./local-storage.ts";

/** "" follows the system. */
export const theme = persistedString("theme", "");
export const letterShortcuts = persistedBoolean("letters", true);
export const ansiColours = persistedBoolean("ansi", true);
export const foldsRepeats = persistedBoolean("fold", false);
export const largeText = persistedBoolean("large", false);
