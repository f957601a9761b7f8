// Controls that narrow what a screen shows. Their values are parameters of the address.
import { go, route, withQuery } from './router.js';

/** The props of a control whose value is a parameter of the address. */
export const bound = (name) => ({
  class: 'input',
  value: route.value.query.get(name) ?? '',
  onInput: (event) => go(withQuery({ [name]: event.target.value }), { replace: true }),
});

/** A field for the words that fits looks for. */
export const Words = ({ label }) => <input {...bound('q')} type="search" aria-label={label} placeholder={label} />;

/** Whether a text has all words that were typed into Words. */
export function fits(text) {
  const words = (route.value.query.get('q') ?? '').toLowerCase().split(' ');
  return words.every((word) => text.toLowerCase().includes(word));
}

/** @param {{name: string, label: string, choices: [string, string][]}} props choices: value and text; '' is the default */
export const Pick = ({ name, label, choices }) => (
  <select {...bound(name)} aria-label={label}>
    {choices.map(([value, text]) => (
      <option key={value} value={value}>
        {text}
      </option>
    ))}
  </select>
);
