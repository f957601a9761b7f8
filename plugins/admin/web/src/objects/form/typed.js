import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import { FormContext } from './context.js';

/**
 * The state of an input whose text is parsed. It keeps the typed text while that is invalid.
 * @param {object} options
 * @param {string} options.path of the member, for the error
 * @param {any} options.value
 * @param {(value: any) => string} options.format
 * @param {(text: string) => any} options.parse throws an Error with the message to show
 * @param {(value: any) => void} options.onChange
 */
export function useTyped({ path, value, format, parse, onChange }) {
  const { report } = useContext(FormContext);
  const [text, setText] = useState(null);
  const given = useRef(value);
  if (given.current !== value) {
    given.current = value; // changed from outside
    if (text !== null) setText(null);
  }
  useEffect(() => () => report(path, null), [path]);

  const onInput = (event) => {
    const typed = event.target.value;
    setText(typed);
    try {
      given.current = parse(typed);
      report(path, null);
      onChange(given.current);
    } catch (error) {
      report(path, error.message);
    }
  };
  const onBlur = () => {
    try {
      parse(text ?? format(value));
      setText(null);
    } catch {
      // The user can correct it.
    }
  };
  return { value: text ?? format(value), onInput, onBlur };
}
