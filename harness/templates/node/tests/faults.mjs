// Calls splitbrain's fault API: see `splitbrain docs scenarios`. An error is thrown with the server's message.

export const kill = (node) => call("POST", `/nodes/${node}/kill`);
export const start = (node) => call("POST", `/nodes/${node}/start`);
export const logs = (node) => call("GET", `/nodes/${node}/logs`);
export const heal = (id) => call("POST", `/faults/${id}/heal`);
export const matched = async (id) => (await call("GET", `/faults/${id}/matched`)) === "true";

/** Ends and heals the faults of the plan, campaign or gate. */
export const stopFaults = () => call("POST", "/stop-faults");

/** Returns the ID of a new fault, as in `inject("partition", { targets: ["db"] })`. */
export const inject = (nemesis, options) => call("POST", `/faults/${nemesis}`, options);

/**
 * Loses or holds one request or reply, and returns the fault's ID. Encrypted connections cannot be read.
 * The options are caller, callee, containing and action: lose-reply, lose-request, hold-request or hold-reply.
 */
export const intercept = (options) => call("POST", "/intercept", options);

/** Makes any call of the API, and returns the response's body. */
export async function call(method, path, options = {}) {
  const endpoint = process.env.SPLITBRAIN_URL;
  if (!endpoint) throw new Error("SPLITBRAIN_URL is not set: run this test with splitbrain");
  const query = new URLSearchParams();
  for (const [name, values] of Object.entries(options)) {
    for (const value of [values].flat()) query.append(name, value);
  }
  const response = await fetch(`${endpoint}${path}?${query}`, { method });
  const text = (await response.text()).trim();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status}: ${text}`);
  return text;
}
