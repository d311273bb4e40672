/**
 * Lists the web UI's dialogs and its sign-in screen. They form a separate JavaScript bundle, which
 * view/lazy.tsx downloads when one is first needed, to keep the first load small.
 */
import { AlertDialog } from "./alert-dialog.tsx";
import { ContextDialog } from "./context-dialog.tsx";
import { CountsDialog } from "./counts-dialog.tsx";
import { DifferenceDialog } from "./difference-dialog.tsx";
import { DownloadDialog } from "./download-dialog.tsx";
import { CostDialog, ExplainDialog, LogqlDialog } from "./explain-dialog.tsx";
import { HistoryDialog } from "./history-dialog.tsx";
import { ColumnsDialog, FieldsDialog, PlainDialog, ShortcutsDialog } from "./list-dialogs.tsx";
import { SavedDialog } from "./saved-dialog.tsx";
import { ShareDialog } from "./share-dialog.tsx";
import { SignIn, TenantDialog } from "./sign-in.tsx";

export const COMPONENTS = {
  AlertDialog,
  ContextDialog,
  DownloadDialog,
  CostDialog,
  ExplainDialog,
  LogqlDialog,
  HistoryDialog,
  ColumnsDialog,
  FieldsDialog,
  PlainDialog,
  ShortcutsDialog,
  SavedDialog,
  ShareDialog,
  SignIn,
  TenantDialog,
  CountsDialog,
  DifferenceDialog,
};
