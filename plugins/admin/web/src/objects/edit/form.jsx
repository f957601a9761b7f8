// Shows a draft as a form, with the fields of the schema and all others that the object has.
import { useMemo } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { record as text } from '../../text.js';
import { Field } from '../../ui/field.jsx';
import { FormContext } from '../form/context.js';
import { Members } from '../form/member.jsx';
import { resolve } from '../form/schema.js';

/** The ids that Kinto accepts. */
export const validId = /^[a-zA-Z0-9][a-zA-Z0-9_-]*$/;

/** Returns what the controls of a draft share. @returns {import('../form/context.js').Form} */
export function useFormContext(draft, root) {
  const errors = draft.errors.value;
  return useMemo(
    () => ({
      root,
      errors,
      readonly: readonly.value,
      report: (path, message) => {
        const invalid = new Set(draft.invalid.value);
        if (message) invalid.add(path);
        else if (!invalid.delete(path)) return;
        draft.invalid.value = invalid;
        const { [path]: _, ...rest } = draft.errors.value;
        draft.errors.value = message ? { ...rest, [path]: message } : rest;
      },
    }),
    [root, errors, readonly.value],
  );
}

/**
 * @param {object} props
 * @param {import('./draft.js').Draft} props.draft
 * @param {any} [props.schema]
 * @param {any} [props.ui] uiSchema
 * @param {Map<string, string[]>} [props.refs] from refsOf
 */
export function Form({ draft, schema, ui, refs }) {
  const root = schema ?? {};
  const context = useFormContext(draft, root);
  return (
    <FormContext.Provider key={draft.rounds.value} value={refs?.size ? { ...context, refs } : context}>
      {draft.isNew && <Id draft={draft} />}
      <Members schema={resolve(root, root)} ui={ui} value={draft.value.value} onChange={(value) => draft.edit(value)} />
    </FormContext.Provider>
  );
}

/** The optional id of a new object. */
function Id({ draft }) {
  const id = draft.id.value;
  return (
    <Field label={text.id} help={text.idHelp} error={id && !validId.test(id) ? text.idWrong : undefined}>
      {(props) => (
        <input
          {...props}
          class="input mono"
          value={id}
          onInput={(event) => (draft.id.value = event.target.value)}
          autocomplete="off"
          spellcheck={false}
        />
      )}
    </Field>
  );
}
