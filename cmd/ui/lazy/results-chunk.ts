/**
 * Lists the components that show search results and the overview's details. They form a separate
 * JavaScript bundle, which view/lazy.tsx downloads when one is first needed, to keep the first load
 * small.
 */

export { NoLines } from "./empty-state.tsx";
export { OutageNotice } from "./outage-notice.tsx";
export { FiringAlerts, ServiceMessages } from "./overview-details.tsx";
export { SearchError } from "./query-advice.tsx";
export { SearchResults } from "./search-results.tsx";
export { TrialNotice } from "./trial-notice.tsx";
