/** Environment variables: `process.env`, or a substitute for it. */
export type Env = Readonly<Record<string, string | undefined>>;
