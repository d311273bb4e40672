/**
 * Lists the web UI's screens for operators, by their names in the URL. They form a separate
 * JavaScript bundle, which view/lazy.tsx downloads when one is first opened, to keep the first load
 * small.
 */
export { AlertsScreen as alerts } from "./alerts-screen.tsx";
export { DeletesScreen as deletes } from "./deletes-screen.tsx";
export { ServerScreen as server } from "./server-screen.tsx";
export { StorageScreen as storage } from "./storage-screen.tsx";
