import { createRequire } from "node:module";

/** Loads a package of scripts/tools/client. */
export const tool = createRequire(`${process.env.CLIENT_TOOLS}/`);

export const fc = tool("fast-check");
