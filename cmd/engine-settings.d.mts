export const SEARCH_ENGINE: Readonly<Record<string, string>>;
export const SERVER_ENGINE: Readonly<Record<string, string>>;
