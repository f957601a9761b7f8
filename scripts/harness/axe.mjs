// Checks the accessibility of a page with axe-core.
import { axeSource } from "./packages.mjs";

const rules = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"];

/** What axe finds on the page as it is. */
export async function violations(page) {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(`${axeSource}; null`); // the page's policy refuses a script element
  const found = await page.evaluate(async (values) => {
    await Promise.all(document.getAnimations().map((animation) => animation.finished.catch(() => {})));
    const { violations: all } = await globalThis.axe.run(document, { preload: false, runOnly: { type: "tag", values } });
    return all.map(({ id, nodes }) => `${id}: ${nodes.slice(0, 3).map(({ html, any }) => `${html.slice(0, 200)} ${any[0]?.message ?? ""}`).join("\n  ")}`);
  }, rules);
  return found;
}
