import { createContext } from 'preact';

/**
 * What the parts of a form share.
 * @typedef {object} Form
 * @property {any} root the whole schema, to which references refer
 * @property {Record<string, string>} errors by path: 'address.city'
 * @property {(path: string, message: string | null) => void} report reports an invalid text, or null when it is valid again
 * @property {boolean} readonly
 * @property {Map<string, string[]>} [refs] the bucket and the collection that a field refers to
 */

/** @type {import('preact').Context<Form>} */
export const FormContext = createContext({ root: {}, errors: {}, report: () => {}, readonly: false });
