// Bundles src into dist, which is committed.
//
//   node build.mjs            write dist
//   node build.mjs --check    fail if dist is not what the sources make
//   node build.mjs --watch    write dist again after each change
import fs from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import esbuild from 'esbuild';
import { minify_sync as minify } from 'terser';

const web = fileURLToPath(new URL('.', import.meta.url));
const dist = join(web, 'dist');

/** The files that index.html names as {{NAME}}. */
const entries = { theme: 'src/theme.js', styles: 'src/styles.css', main: 'src/main.jsx' };

/** The table of alarms in the manual. "…" in a message stands for any text. */
function alarms(markdown) {
  const section = markdown.split('\n## ').find((part) => part.startsWith('Alarms\n')) ?? '';
  const plain = (text) =>
    text
      .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
      .replace(/`([^`]*)`/g, '$1')
      .trim();
  const rows = section
    .split('\n')
    .map((line) => line.split('|'))
    .filter((cells) => cells.length === 5 && cells[1].includes('`')); // not the head of the table
  if (!rows.length) throw new Error('there is no table below ## Alarms');
  return rows.map(([, messages, meaning, remedy]) => ({
    messages: [...messages.matchAll(/`([^`]*)`/g)].map((found) => found[1]),
    meaning: plain(meaning),
    remedy: plain(remedy),
  }));
}

/** Lets the page import docs/reference/messages.md, so that it explains alarms in the manual's words. */
const manual = {
  name: 'manual',
  setup(build) {
    build.onLoad({ filter: /messages\.md$/ }, ({ path }) => ({
      contents: JSON.stringify(alarms(fs.readFileSync(path, 'utf8'))),
      loader: 'json',
    }));
  },
};

/** Leaves out the validator's formats, which check.js turns off. */
const noFormats = {
  name: 'no-formats',
  setup(build) {
    build.onLoad({ filter: /json-schema\/dist\/esm\/format\.js$/ }, () => ({
      contents: 'export const format = {};',
    }));
  },
};

const options = {
  absWorkingDir: web,
  entryPoints: Object.values(entries),
  outdir: 'dist',
  entryNames: '[name]-[hash]',
  chunkNames: '[name]-[hash]',
  plugins: [manual, noFormats],
  tsconfigRaw: '{}', // ignores a tsconfig.json in a parent folder
  bundle: true,
  splitting: true,
  format: 'esm',
  target: ['chrome128', 'firefox132', 'safari18'], // browsers of the last two years
  jsx: 'automatic',
  jsxImportSource: 'preact',
  minify: true,
  legalComments: 'none', // licenses.txt has them
  charset: 'utf8',
  metafile: true,
  write: false,
};

/** index.html with the names of the files. The browser also preloads what the first script imports. */
function index({ outputs }) {
  const names = { preload: '' };
  for (const [name, source] of Object.entries(entries)) {
    const [output, { imports }] = Object.entries(outputs).find(([, { entryPoint }]) => entryPoint === source);
    names[name] = basename(output);
    for (const { path, kind } of imports) {
      if (kind === 'import-statement') names.preload += `<link rel="modulepreload" href="${basename(path)}">`;
    }
  }
  return fs.readFileSync(join(web, 'src/index.html'), 'utf8').replace(/\{\{(\w+)\}\}/g, (_, name) => names[name]);
}

/** The licences of the packages in the page. The folder licenses has those that a package only names. */
function licenses({ inputs }) {
  const packages = Object.keys(inputs).flatMap((input) => /node_modules\/((@[^/]+\/)?[^/]+)/.exec(input)?.[1] ?? []);
  const texts = [...new Set(packages)].sort().map((name) => {
    const file = ['node_modules', 'licenses'].map((folder) => join(web, folder, name, 'LICENSE')).find(fs.existsSync);
    if (!file) throw new Error(`${name} has no file LICENSE: put its licence into licenses/${name}/LICENSE`);
    return `${name}\n\n${fs.readFileSync(file, 'utf8').trim()}\n\n`;
  });
  return texts.join('');
}

/** A second pass, as for the client, saves what the page needs to stay within its budget. */
const smaller = ({ path, contents, text }) =>
  path.endsWith('.js') ? Buffer.from(minify(text, { module: true, ecma: 2022 }).code) : contents;

/** @returns {Map<string, Uint8Array>} the files of the page, by name */
function page({ outputFiles, metafile }) {
  return new Map([
    ...outputFiles.map((file) => [basename(file.path), smaller(file)]),
    ['index.html', Buffer.from(index(metafile))],
    ['licenses.txt', Buffer.from(licenses(metafile))],
  ]);
}

/** The names of the files that dist lacks, has with other content, or should not have. */
function differences(files) {
  const there = fs.existsSync(dist) ? fs.readdirSync(dist) : [];
  const same = (name) =>
    files.has(name) && there.includes(name) && fs.readFileSync(join(dist, name)).equals(files.get(name));
  return [...new Set([...files.keys(), ...there])].filter((name) => !same(name));
}

/** Writes dist, and prints about as many bytes as the server sends for each file. */
function write(files) {
  fs.mkdirSync(dist, { recursive: true });
  for (const name of differences(files)) {
    if (files.has(name)) fs.writeFileSync(join(dist, name), files.get(name));
    else fs.rmSync(join(dist, name));
  }
  let all = 0;
  for (const name of [...files.keys()].sort()) {
    const size = gzipSync(files.get(name), { level: 9 }).length;
    all += size;
    console.log(String(size).padStart(7), name);
  }
  console.log(String(all).padStart(7), 'bytes, compressed');
}

if (process.argv.includes('--watch')) {
  const writer = {
    name: 'dist',
    setup: (build) => build.onEnd((result) => void (result.errors.length || write(page(result)))),
  };
  const context = await esbuild.context({ ...options, plugins: [...options.plugins, writer] });
  await context.watch();
} else if (!process.argv.includes('--check')) {
  write(page(await esbuild.build(options)));
} else if (differences(page(await esbuild.build(options))).length) {
  console.error('plugins/admin/web/dist is not what the sources make: run `make admin` and commit the result');
  process.exitCode = 1;
}
