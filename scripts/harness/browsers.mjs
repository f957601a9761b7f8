// Starts the browsers of this machine, without a window.
import { chromium, firefox } from "./packages.mjs";

export const startChromium = (executablePath) => chromium.launch({ executablePath, args: ["--no-sandbox"] });

/** Starts an ordinary Firefox, which is steered through WebDriver BiDi. */
export async function startFirefox(executablePath, firefoxUserPrefs) {
  const browser = await firefox.launch({ channel: "moz-firefox", executablePath, firefoxUserPrefs });
  // Playwright always sends a command for the colour scheme that Firefox ESR does not have yet.
  // User.open chooses the theme in the page instead.
  const session = browser._connection.toImpl(browser)._browserSession;
  const send = session.send.bind(session);
  session.send = async (method, params) => (method === "emulation.setMediaFeaturesOverride" ? {} : send(method, params));
  // Firefox ESR gives no id to the download of a link, and Playwright ignores downloads without one.
  const { connection } = session;
  const receive = connection._transport.onmessage;
  connection._transport.onmessage = (message) => {
    if (message.method?.startsWith("browsingContext.download")) message.params.download ??= message.params.url.replaceAll(/\W/g, "");
    receive(message);
  };
  return browser;
}

export const isFirefox = (browser) => browser.browserType() === firefox;
