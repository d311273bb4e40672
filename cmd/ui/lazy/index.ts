/**
 * The entry point of the lazily loaded chunk. One chunk compresses better and loads sooner than one
 * for each screen.
 */
import { AlertsScreen, FiringAlerts } from "./alerts-screen.tsx";
import { AroundDialog } from "./context-dialog.tsx";
import { DeletesScreen } from "./deletes-screen.tsx";
import { DownloadDialog } from "./download-dialog.tsx";
import { EmptyState, NoLines } from "./empty-state.tsx";
import { CostDialog, ExplainDialog } from "./explain-dialog.tsx";
import { HistoryDialog } from "./history-dialog.tsx";
import { LineDetail } from "./line-detail.tsx";
import { ColumnsDialog, FieldsDialog, KeysDialog, PlainDialog } from "./list-dialogs.tsx";
import { LiveBar } from "./live-bar.tsx";
import { Numbers } from "./metric-result.tsx";
import { Patterns } from "./patterns.tsx";
import { SavedDialog } from "./saved-dialog.tsx";
import { ServerScreen } from "./server-screen.tsx";
import { ServiceMessages } from "./service-messages.tsx";
import { ShareDialog } from "./share-dialog.tsx";
import { SignIn, TenantDialog } from "./sign-in.tsx";
import { StorageScreen } from "./storage-screen.tsx";
import { TextFilters } from "./text-filters.tsx";
import { CountsDialog, DifferenceDialog } from "./volume-dialogs.tsx";

export { offersAt } from "../state/suggestions.ts";

export const COMPONENTS = {
  AroundDialog,
  ColumnsDialog,
  CostDialog,
  CountsDialog,
  DifferenceDialog,
  DownloadDialog,
  ExplainDialog,
  FieldsDialog,
  KeysDialog,
  PlainDialog,
  SavedDialog,
  ShareDialog,
  EmptyState,
  LineDetail,
  LiveBar,
  Numbers,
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
