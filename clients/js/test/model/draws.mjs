// What fast-check chooses for a step. Values are few, so that filters and other edits meet them.
import { FILTERS, IDS } from "./records.mjs";
import { fc } from "./tools.mjs";

export const any = fc.constantFrom;
export const weighted = (weights) =>
  fc.oneof(
    ...Object.entries(weights).map(([v, weight]) => ({ arbitrary: fc.constant(v), weight })),
  );
export const oneIn = (n) => any(false, ...Array(n - 2).fill(false), true);
const some = (fields) =>
  fc.record(fields, { requiredKeys: [], noNullPrototype: true }).filter((o) => Object.keys(o)[0]);

const door = some({ color: any("red", "blue", null), code: any(1, 2, null) });
const place = some({ city: any("Oslo", "Riga", "Rome", null), door: fc.oneof(door, any(null)) });
const fields = fc.oneof(
  fc.constant({ title: true }),
  some({ done: any(true, false, null), size: any(0, 1, 2, 3, 4, null) }),
  fc.record({ place: fc.oneof(place, place, any(null, "nowhere")) }, { noNullPrototype: true }),
  some({ title: any(true), done: fc.boolean(), size: any(1, 2, 4), place, tags: any(["red"], []) }),
);
export const list = weighted({ tasks: 6, diary: 2, own: 1 });
export const edit = fc.record({
  list,
  id: any(...IDS),
  wish: weighted({ update: 14, remove: 3, create: 1, attach: 1, detach: 1 }),
  fields,
  condition: any(undefined, undefined, undefined, "shown", "shown", "earlier"),
  blind: oneIn(6),
  takesOffer: fc.boolean(),
});
export const edits = fc.array(edit, { minLength: 2, maxLength: 6 });
export const right = any("write", "read", null);
export const filter = any(
  "all",
  "all",
  "all",
  ...Object.keys(FILTERS).filter((name) => name !== "none"),
);
export const index = fc.nat(11);

/** Returns the element that an `index` stands for. */
export const pick = (all, index) => all[index % all.length];
