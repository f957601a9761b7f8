// The JSON editor. In a shadow root, its styles need no exception in the Content-Security-Policy.
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { json, jsonParseLinter } from '@codemirror/lang-json';
import { bracketMatching, foldGutter, HighlightStyle, syntaxHighlighting, syntaxTree } from '@codemirror/language';
import { EditorState } from '@codemirror/state';
import { Decoration, EditorView, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: [tags.number, tags.bool, tags.null], color: 'var(--warn)' },
]);

const looks = EditorView.theme({
  '&': { fontSize: '12.5px', height: '100%', backgroundColor: 'var(--ground)', color: 'var(--text)' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '19px' },
  '.cm-content': { caretColor: 'var(--text)' },
  '.cm-gutters': { backgroundColor: 'transparent', border: 'none', color: 'var(--dim)' },
  '.wrong': { textDecoration: 'underline wavy var(--bad)', boxShadow: 'inset 2px 0 var(--bad)' },
});

/** Browsers do not name the place of every error. */
function firstError(state) {
  const cursor = syntaxTree(state).cursor();
  while (cursor.next() && !cursor.type.isError);
  return cursor.from;
}

/** Marks the line with a syntax error. The package for lints does it too, but is a thirtieth of the whole page. */
const wrongLine = EditorView.decorations.compute(['doc'], (state) =>
  Decoration.set(
    jsonParseLinter()({ state }).map(({ from, message }) =>
      Decoration.line({ class: 'wrong', attributes: { title: message } }).range(state.doc.lineAt(from || firstError(state)).from),
    ),
  ),
);

/**
 * @param {HTMLElement} host
 * @param {object} options
 * @param {string} options.text
 * @param {string} options.label
 * @param {boolean} options.readonly
 * @param {(text: string) => void} options.onChange
 * @returns {{set: (text: string) => void, destroy: () => void}}
 */
export function editor(host, { text, label, readonly, onChange }) {
  const root = host.shadowRoot ?? host.attachShadow({ mode: 'open' });
  let quiet = false;
  const state = EditorState.create({
    doc: text,
    extensions: [
      lineNumbers(),
      foldGutter(),
      history(),
      bracketMatching(),
      syntaxHighlighting(colours),
      looks,
      json(),
      wrongLine,
      EditorView.lineWrapping,
      EditorState.readOnly.of(readonly),
      EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      EditorView.updateListener.of((update) => update.docChanged && !quiet && onChange(update.state.doc.toString())),
    ],
  });
  const view = new EditorView({ parent: root, root, state });
  return {
    set(next) {
      if (next === view.state.doc.toString()) return;
      quiet = true;
      view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: next } });
      quiet = false;
    },
    destroy: () => view.destroy(),
  };
}
