/**
 * Lists the web UI's screens for operators, by their names in the URL. They form a separate
 * JavaScript bundle, which view/lazy.tsx downloads when one is first opened, to keep the first load
 * small.
 */
import { AlertsScreen } from "./alerts-screen.tsx";
import { DeletesScreen } from "./deletes-screen.tsx";
import { ServerScreen } from "./server-screen.tsx";
import { StorageScreen } from "./storage-screen.tsx";

export const COMPONENTS = {
  alerts: AlertsScreen,
  storage: StorageScreen,
  deletes: DeletesScreen,
  server: ServerScreen,
};
