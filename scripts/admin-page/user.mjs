// A user with a browser.
import { isFirefox } from "../harness/browsers.mjs";

export class User {
  static async open(browser, server, patience, options = {}) {
    const user = new User();
    user.server = server;
    user.context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
    if (options.colorScheme && isFirefox(browser)) await user.context.addInitScript((theme) => location.host && localStorage.setItem("quinto.theme", theme), options.colorScheme);
    user.patience = patience;
    user.errors = [];
    user.page = await user.newPage();
    return user;
  }

  async newPage() {
    const page = await this.context.newPage();
    page.setDefaultTimeout(this.patience);
    page.on("pageerror", (error) => {
      // Firefox also reports each WebSocket that is refused, or closed before it is open, and
      // the icon that it wants for answers of the API.
      if (!/connection to (the server at )?ws:|\/favicon\.ico /.test(error.stack)) this.errors.push(error.stack);
    });
    page.on("dialog", (dialog) => {
      if (dialog.type() !== "beforeunload") this.errors.push(`a script said ${dialog.message()}`);
      dialog.accept();
    });
    page.on("console", (message) => {
      if (/Content.Security.Policy|Refused to|TrustedHTML/.test(message.text())) this.errors.push(message.text());
    });
    return page;
  }

  close = () => this.context.close();

  mustBeQuiet() {
    if (this.errors.length) throw new Error(`errors in the page:\n${this.errors.join("\n")}`);
  }

  /** Opens a screen, and signs in if the page asks for it. */
  async visit(hash = "#/", name = "alice", page = this.page) {
    await page.goto(`${this.server.url}/v1/admin/${hash}`);
    await page.locator(".login form, .frame").first().waitFor();
    if (await page.locator(".login").isVisible()) await this.signIn(name, "secret", page);
    await page.locator(".frame :is(h1, h2)").filter({ visible: true }).first().waitFor();
    return page;
  }

  async signIn(name, password = "secret", page = this.page) {
    await page.getByLabel("Name").fill(name);
    await page.getByLabel("Password").fill(password);
    await page.getByRole("button", { name: "Sign in", exact: true }).click();
  }

  /** Waits until a text is seen. */
  sees = (text, page = this.page) => page.getByText(text).filter({ visible: true }).first().waitFor();

  /** Waits until a condition in this process is true. */
  async until(what, condition) {
    for (const end = Date.now() + this.patience; Date.now() < end; ) {
      if (await condition()) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    throw new Error(`waited in vain until ${what}`);
  }

  /** The message at the lower edge. */
  message = (text) => this.page.locator(".toast").filter({ hasText: text });

  undo = (text) => this.message(text).getByRole("button", { name: "Undo" }).click();
}
