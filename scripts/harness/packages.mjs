// The npm packages of scripts/tools/package.json: NODE_PATH has their folder.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const require = createRequire(join(process.env.NODE_PATH, "/"));

export const { chromium, firefox } = require("playwright-core");

/** The source of axe-core, which a page runs. */
export const axeSource = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");
