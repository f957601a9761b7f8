// Lets the flows run without a mouse. What a flow clicks or fills is first reached with Tab and the
// arrow keys, and then used with Enter or Space. The flow fails if there is no way to it.
const mostKeys = 200;

/** Runs in the page. Returns {move: KEY} on the way to an element, and {use: KEY} once it is there. */
function nextKey(element) {
  const active = document.activeElement;
  const isBefore = (a, b) => Boolean(a.compareDocumentPosition(b) & Node.DOCUMENT_POSITION_FOLLOWING);
  const tab = (to) => ({ move: isBefore(active, to) ? "Tab" : "Shift+Tab" });
  const control = element.closest("label")?.control ?? element.closest("a, button, input, select, textarea, summary") ?? element.getRootNode().host ?? element;
  const use = control.matches("[type=checkbox], [type=radio]") ? "Space" : control.shadowRoot || control.matches("input, textarea") ? "End" : "Enter";
  const row = element.closest("[role=grid] tbody tr, [role=option]");
  if (row && (control.tabIndex < 0 || control === row)) {
    const owner = row.closest("[role=grid]") ?? document.querySelector(`[aria-controls="${row.closest("[role=listbox]").id}"]`);
    if (active !== owner) return tab(owner);
    const at = document.getElementById(owner.getAttribute("aria-activedescendant"));
    return row.contains(at) ? { use } : { move: !at || isBefore(at, row) ? "ArrowDown" : "ArrowUp" };
  }
  if (active === control) return { use };
  const together = control.type === "radio" ? active.name === control.name : control.closest("[role=menu]")?.contains(active);
  return together ? { move: "ArrowDown" } : tab(control);
}

/** Moves the focus to an element, and returns the key that uses it. */
async function reach(locator) {
  await locator.and(locator.page().locator(":not(:disabled)")).waitFor();
  for (let i = 0; i < mostKeys; i++) {
    const { move, use } = await locator.evaluate(nextKey);
    if (use) return use;
    await locator.page().keyboard.press(move);
  }
  throw new Error(`the keyboard does not reach ${locator}`);
}

/** Takes the mouse from all pages, and returns a function that gives it back. */
export function withoutMouse(page) {
  const all = Object.getPrototypeOf(page.locator("body"));
  const { click, check, fill, selectOption } = all;
  all.click = async function () {
    await this.page().keyboard.press(await reach(this));
  };
  all.check = async function () {
    if (!(await this.isChecked())) await this.click();
  };
  for (const [name, enter] of Object.entries({ fill, selectOption })) {
    all[name] = async function (value) {
      await reach(this);
      return enter.call(this, value);
    };
  }
  return () => Object.assign(all, { click, check, fill, selectOption });
}
