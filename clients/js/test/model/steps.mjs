import { DEVICES } from "./steps-devices.mjs";
import { EDITS } from "./steps-edits.mjs";
import { SERVICE } from "./steps-service.mjs";

/**
 * The kinds of steps, by name. Each has:
 * - `weight`: how often it is drawn. One that is `rough` is slow, and is left out of most runs.
 * - `draw`: what fast-check chooses for it, besides a device and a tab.
 * - `possible(at, drawn)`: whether it can be taken now.
 * - `run(at, drawn)`: changes the model and the real thing alike. The world then compares them.
 * - `settles`: `run` ends with that comparison itself.
 *
 * `at` has the `world`, its `model`, the model's `device` and `tab`, their counterparts `real` and
 * `realTab`, and `count` for the page of results.
 */
export const STEPS = { ...EDITS, ...DEVICES, ...SERVICE };
