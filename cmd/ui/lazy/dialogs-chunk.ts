/**
 * Lists the web UI's dialogs and its sign-in screen. They form a separate JavaScript bundle, which
 * view/lazy.tsx downloads when one is first needed, to keep the first load small.
 */
export { AlertDialog } from "./alert-dialog.tsx";
export { ContextDialog } from "./context-dialog.tsx";
export { CountsDialog } from "./counts-dialog.tsx";
export { DifferenceDialog } from "./difference-dialog.tsx";
export { DownloadDialog } from "./download-dialog.tsx";
export { CostDialog, ExplainDialog, LogqlDialog } from "./explain-dialog.tsx";
export { HistoryDialog } from "./history-dialog.tsx";
export { ColumnsDialog, FieldsDialog, PlainDialog, ShortcutsDialog } from "./list-dialogs.tsx";
export { SavedDialog } from "./saved-dialog.tsx";
export { ShareDialog } from "./share-dialog.tsx";
export { SignIn, TenantDialog } from "./sign-in.tsx";
