// The code in the documentation.
import fs from "node:fs";
import { dirname, join } from "node:path";

/** Returns the blocks of code in a page of the documentation. */
export function blocksOf(page) {
  const text = fs.readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8");
  const blocks = text.matchAll(/^```(\w+) ?(.*)\n([^]*?)^```$/gm);
  return Array.from(blocks, ([, language, name, code]) => ({ language, name, code }));
}

/** Writes files, by their names, into a folder. */
export function writeFiles(folder, files) {
  for (const [name, code] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(folder, name)), { recursive: true });
    fs.writeFileSync(join(folder, name), code);
  }
}

/** Makes a folder a project with the package and with the files of a page, for the node at `url`. */
export function project(folder, page, url) {
  for (const name of ["package.json", "dist"]) {
    const source = new URL(`../../clients/js/${name}`, import.meta.url);
    fs.cpSync(source, join(folder, "node_modules/quinto", name), { recursive: true });
  }
  const local = ({ name, code }) => [name, code.replace("http://127.0.0.1:8888", url)];
  writeFiles(folder, Object.fromEntries(blocksOf(page).map(local)));
}
