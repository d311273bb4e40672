/**
 * The entry point of the lazily loaded chunk. One chunk compresses better and loads sooner than one
 * for each screen.
 */
import { AlertsScreen, FiringAlerts } from "./alerts-screen.tsx";
import { ContextDialog } from "./context-dialog.tsx";
import { DeletesScreen } from "./deletes-screen.tsx";
import { DownloadDialog } from "./download-dialog.tsx";
import { EmptyState, NoLines } from "./empty-state.tsx";
import { CostDialog, ExplainDialog } from "./explain-dialog.tsx";
import { HistoryDialog } from "./history-dialog.tsx";
import { LineDetail } from "./line-detail.tsx";
import { ColumnsDialog, FieldsDialog, PlainDialog, ShortcutsDialog } from "./list-dialogs.tsx";
import { LiveBar } from "./live-bar.tsx";
import { MetricResult } from "./metric-result.tsx";
import { Patterns } from "./patterns.tsx";
import { SavedDialog } from "./saved-dialog.tsx";
import { ServerScreen } from "./server-screen.tsx";
import { ServiceMessages } from "./service-messages.tsx";
import { ShareDialog } from "./share-dialog.tsx";
import { SignIn, TenantDialog } from "./sign-in.tsx";
import { StorageScreen } from "./storage-screen.tsx";
import { TextFilters } from "./text-filters.tsx";
import { CountsDialog, DifferenceDialog } from "./volume-dialogs.tsx";

export { getSuggestions } from "../state/suggestions.ts";

/** The components that can be rendered on demand, by name. The lower-case keys are screen names. */
export const COMPONENTS = {
  ContextDialog,
  ColumnsDialog,
  CostDialog,
  CountsDialog,
  DifferenceDialog,
  DownloadDialog,
  ExplainDialog,
  FieldsDialog,
  ShortcutsDialog,
  PlainDialog,
  SavedDialog,
  ShareDialog,
  EmptyState,
  LineDetail,
  LiveBar,
  MetricResult,
  Patterns,
  SignIn,
  TenantDialog,
  FiringAlerts,
  HistoryDialog,
  NoLines,
  ServiceMessages,
  TextFilters,
  alerts: AlertsScreen,
  storage: StorageScreen,
  deletes: DeletesScreen,
  server: ServerScreen,
};
