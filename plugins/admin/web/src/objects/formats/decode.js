// Turns the bytes of a file into text. No byte is replaced, and no code page is guessed.

/** What spreadsheets write besides Unicode, by the names of the Encoding Standard. */
const codePages = [
  ...[1252, 1250, 1251, 1253, 1254, 1255, 1256, 1257, 1258, 874].map((page) => `windows-${page}`),
  ...['iso-8859-2', 'iso-8859-15', 'koi8-r', 'macintosh', 'shift_jis', 'gb18030', 'big5', 'euc-kr'],
];

/** Returns the encoding by the byte order mark, or by the zero in the first letter of UTF-16. */
function unicodeOf([a, b]) {
  if ((a === 0xff && b === 0xfe) || (a && b === 0)) return 'utf-16le';
  return (a === 0xfe && b === 0xff) || (a === 0 && b) ? 'utf-16be' : 'utf-8';
}

/**
 * Returns the text, or undefined if the bytes are no text in this encoding.
 * @param {Uint8Array} bytes
 * @param {string} [encoding] by default UTF-8 or UTF-16
 */
export function decode(bytes, encoding) {
  try {
    const decoder = new TextDecoder(encoding || unicodeOf(bytes), { fatal: true });
    // Without `stream`, some versions of Node.js take windows-1252 for Latin-1.
    const text = decoder.decode(bytes, { stream: true }) + decoder.decode();
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}

const sampled = 60; // bytes

/** Returns the code pages that a file may have, each with the first words in which they differ. */
export function candidates(bytes) {
  if (bytes.includes(0)) return [];
  const first = bytes.findIndex((byte) => byte > 127);
  const start = Math.max(0, first - sampled / 4, bytes.lastIndexOf(10, first) + 1);
  const part = bytes.subarray(start, start + sampled);
  return codePages
    .map((name) => ({ name, sample: new TextDecoder(name).decode(part, { stream: true }).split(/[\r\n]/)[0] }))
    .filter(({ sample }) => !sample.includes('\uFFFD'));
}
