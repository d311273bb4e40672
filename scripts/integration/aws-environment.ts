/** Keeps the AWS SDK in this process from the machine's profiles, its instance metadata and AWS itself. */

/** Returns the function that restores the variables. */
export function isolateAwsEnvironment(): () => void {
  const clear = () => {
    const found = Object.entries(process.env).filter(([name]) => name.startsWith("AWS_"));
    for (const [name] of found) delete process.env[name];
    return Object.fromEntries(found);
  };
  const before = clear();
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_ENDPOINT_URL_STS: "http://127.0.0.1:1",
  });
  return () => {
    clear();
    Object.assign(process.env, before);
  };
}
