import { createContext } from 'preact';

/**
 * What the parts of a form share.
 * @typedef {object} Form
 * @property {any} root the whole schema, to which references refer
 * @property {Record<string, string>} errors by path: 'address.city'
 * @property {(path: string, message: string | null) => void} report reports an invalid text, or null when it is valid again
 * @property {boolean} readonly
 */

/** @type {import('preact').Context<Form>} */
export const FormContext = createContext({ root: {}, errors: {}, report: () => {}, readonly: false });
