// Chromium with a profile on the disk, steered through its own protocol. Playwright would be sent a
// copy of each message of a WebSocket, and that would be most of what is measured.
import { spawn } from "node:child_process";
import { once } from "node:events";

const flags = ["--headless", "--no-sandbox", "--remote-debugging-pipe", "--enable-precise-memory-info", "--js-flags=--expose-gc"];

/** Starts the browser, and opens `url`. */
export async function openPage(program, profile, url) {
  const child = spawn(program, [...flags, `--user-data-dir=${profile}`, "about:blank"], {
    stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
  });
  const kill = () => child.kill("SIGKILL");
  process.on("exit", kill);
  const ended = once(child, "exit");
  const awaited = new Map(); // by the id of a command, or the name of an event
  let rest = "";
  child.stdio[4].setEncoding("utf8").on("data", (text) => {
    const messages = (rest + text).split("\0");
    rest = messages.pop();
    for (const message of messages.map((m) => JSON.parse(m))) awaited.get(message.id ?? message.method)?.(message);
  });
  const next = (key) =>
    Promise.race([new Promise((resolve) => awaited.set(key, resolve)), ended.then(() => ({ error: { message: "it has ended" } }))]);

  let count = 0;
  let sessionId;
  async function send(method, params) {
    child.stdio[3].write(`${JSON.stringify({ id: ++count, sessionId, method, params })}\0`);
    const { result, error } = await next(count);
    if (error) throw new Error(`Chromium, ${method}: ${error.message}`);
    return result;
  }

  const { product } = await send("Browser.getVersion");
  const { targetId } = await send("Target.createTarget", { url: "about:blank" });
  ({ sessionId } = await send("Target.attachToTarget", { targetId, flatten: true }));
  await send("Page.enable");
  await Promise.all([next("Page.loadEventFired"), send("Page.navigate", { url })]);
  return {
    send,
    version: product.split("/")[1],
    /** Calls a global function of the page. */
    async call(name, ...args) {
      const expression = `${name}(...${JSON.stringify(args)})`;
      const { result, exceptionDetails } = await send("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true });
      if (exceptionDetails) throw new Error(exceptionDetails.exception?.description);
      return result.value;
    },
    async close() {
      sessionId = undefined;
      await send("Browser.close").catch(kill);
      await ended;
      process.off("exit", kill);
    },
  };
}
