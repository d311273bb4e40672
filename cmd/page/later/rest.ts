/** The second file of the page: view/later.tsx loads it. One file compresses better, and comes sooner, than one a screen. */
import { AlertsScreen, FiringAlerts } from "./alerts-screen.tsx";
import { AroundDialog } from "./around-dialog.tsx";
import { DeletesScreen } from "./deletes-screen.tsx";
import { DownloadDialog } from "./download-dialog.tsx";
import { EmptyState, NoLines } from "./empty-state.tsx";
import { CostDialog, ExplainDialog } from "./explain-dialog.tsx";
import { HistoryDialog } from "./history-dialog.tsx";
import { LineDetail } from "./line-detail.tsx";
import { ColumnsDialog, FieldsDialog, KeysDialog, PlainDialog } from "./list-dialogs.tsx";
import { LiveBar } from "./live-bar.tsx";
import { Numbers } from "./numbers.tsx";
import { Patterns } from "./patterns.tsx";
import { SavedDialog } from "./saved-dialog.tsx";
import { ServerScreen } from "./server-screen.tsx";
import { ServiceMessages } from "./service-messages.tsx";
import { ShareDialog } from "./share-dialog.tsx";
import { SignIn, TenantDialog } from "./sign-in.tsx";
import { StorageScreen } from "./storage-screen.tsx";
import { TextFilters } from "./text-filters.tsx";
import { CountsDialog, DifferenceDialog } from "./volume-dialogs.tsx";

export { offersAt } from "../state/offers.ts";

export const PARTS = {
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
