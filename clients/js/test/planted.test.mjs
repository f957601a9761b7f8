// `scripts/model/run --planted` runs only at night. This says at once when a fault needs new text.
import { test } from "node:test";
import { PLANTED, planted } from "./model/planted.mjs";

test("each planted fault still fits its source", () => {
  for (const fault of PLANTED) planted(fault);
});
