/**
 * Lists the components that show search results and the overview's details. They form a separate
 * JavaScript bundle, which view/lazy.tsx downloads when one is first needed, to keep the first load
 * small.
 */

import { NoLines } from "./empty-state.tsx";
import { OutageNotice } from "./outage-notice.tsx";
import { FiringAlerts, ServiceMessages } from "./overview-details.tsx";
import { SearchError } from "./query-advice.tsx";
import { SearchResults } from "./search-results.tsx";
import { TrialNotice } from "./trial-notice.tsx";

export const COMPONENTS = {
  FiringAlerts,
  NoLines,
  OutageNotice,
  SearchError,
  SearchResults,
  ServiceMessages,
  TrialNotice,
};
