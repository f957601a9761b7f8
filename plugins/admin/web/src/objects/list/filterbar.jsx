// The filter of a list: one chip for each condition, and a small window to edit it.
import { useRef, useState } from 'preact/hooks';
import { common, filter as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';
import { Icon } from '../../ui/icon.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { Popover } from '../../ui/popover.jsx';
import { go, withQuery } from '../../ui/router.js';
import { moment } from '../../ui/time.jsx';
import { choices } from '../form/schema.js';
import { allFields, titleOf, typeOf } from './columns.js';
import { comparisons, decodeValue, encodeValue, formatFilters, fromInput, parseFilters, toInput } from './filters.js';

/** Returns the value of a condition for users. */
const seen = ({ field, value, comparison }) =>
  field === 'last_modified' && Number(value) ? moment(Number(value)) : decodeValue(value, comparison);

/** Changes the filter. */
export const setFilter = (query) => go(withQuery({ q: query }));

/**
 * @param {{query: string, meta: any, rows: any[]}} props rows: some records, whose fields are offered
 */
export function FilterBar({ query, meta, rows }) {
  const fields = allFields(meta, rows);
  const filters = parseFilters(query);
  const button = useRef();
  useKeys({ '/': () => button.current?.querySelector('button').click() });
  const set = (next) => setFilter(formatFilters(next));
  return (
    <div class="filters" ref={button}>
      <Popover icon="filter" kind="quiet small" label={text.add}>
        {(close) => (
          <Editor
            meta={meta}
            rows={rows}
            fields={fields}
            query={query}
            close={close}
            onDone={(made) => set([...filters, made])}
          />
        )}
      </Popover>
      {filters.map((one, i) => (
        <span class="chip" key={i}>
          <Popover label={text.chip(titleOf(meta, one.field), one.comparison, seen(one))} class="" name={text.edit}>
            {(close) => (
              <Editor
                meta={meta}
                rows={rows}
                fields={fields}
                filter={one}
                query={query}
                close={close}
                onDone={(made) => set(filters.with(i, made))}
              />
            )}
          </Popover>
          <button
            type="button"
            aria-label={text.remove(titleOf(meta, one.field))}
            onClick={() => set(filters.toSpliced(i, 1))}
          >
            <Icon name="close" />
          </button>
        </span>
      ))}
    </div>
  );
}

function Editor({ meta, rows, fields, filter, query, close, onDone }) {
  const [field, setField] = useState(filter?.field ?? fields[1] ?? 'id');
  const [comparison, setComparison] = useState(filter?.comparison ?? '');
  const before = filter && decodeValue(filter.value, filter.comparison);
  const [value, setValue] = useState(before ?? '');
  const [asText, setAsText] = useState(null);
  const submit = (event) => {
    event.preventDefault();
    close();
    if (asText !== null) return setFilter(asText.replace(/^\?/, ''));
    const name = field === filter?.field && comparison === filter.comparison ? filter.name : undefined;
    if (name && value === before) return onDone(filter); // what is shown has no types, and no commas in items
    onDone({ name, field, comparison, value: encodeValue(value, valueType(meta, field, rows), comparison) });
  };
  if (asText !== null) {
    return (
      <form class="form" onSubmit={submit}>
        <Field label={text.asText} help={text.textHelp}>
          {(props) => (
            <textarea
              {...props}
              class="input mono"
              rows={3}
              autofocus
              value={asText}
              onInput={(event) => setAsText(event.target.value)}
            />
          )}
        </Field>
        <Foot />
      </form>
    );
  }
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.field}>
        {(props) => (
          <>
            <input
              {...props}
              class="input"
              list={`${props.id}-list`}
              value={toInput(field)}
              required
              autocomplete="off"
              onInput={(event) => setField(fromInput(event.target.value))}
            />
            <datalist id={`${props.id}-list`}>
              {[...fields, 'last_modified'].map((name) => (
                <option key={name} value={toInput(name)}>
                  {titleOf(meta, name)}
                </option>
              ))}
            </datalist>
          </>
        )}
      </Field>
      <Field label={text.comparison}>
        {(props) => (
          <select {...props} class="input" value={comparison} onChange={(event) => setComparison(event.target.value)}>
            {comparisons.map((name) => (
              <option key={name} value={name}>
                {text.comparisons[name]}
              </option>
            ))}
          </select>
        )}
      </Field>
      <Operand field={field} meta={meta} comparison={comparison} value={value} onChange={setValue} />
      <Foot onText={() => setAsText(query)} />
    </form>
  );
}

/** Converts a time in ms to the text of a date input, and back. */
const local = (ms) =>
  ms ? new Date(ms - new Date(Number(ms)).getTimezoneOffset() * 60_000).toISOString().slice(0, 16) : '';
const fromLocal = (typed) => (typed ? String(new Date(typed).getTime()) : '');

/** A date and time. The value is a text with its ms. */
export function Moment({ value, onChange, label = text.moment, help, required = true }) {
  return (
    <Field label={label} help={help}>
      {(props) => (
        <input
          {...props}
          class="input"
          type="datetime-local"
          required={required}
          value={local(Number(value))}
          onInput={(event) => onChange(fromLocal(event.target.value))}
        />
      )}
    </Field>
  );
}

/** The value to compare with. If the schema has choices, the user selects one. */
function Operand({ field, meta, comparison, value, onChange }) {
  if (field === 'last_modified') return <Moment value={value} onChange={onChange} />;
  const schema = meta.schema?.properties?.[field] ?? {};
  const options =
    comparison === 'has_' || schema.type === 'boolean'
      ? ['true', 'false'].map((name) => ({ value: name, title: text.flags[name] }))
      : ['', 'not_'].includes(comparison) && choices(schema);
  return (
    <Field label={text.value} help={text.help[comparison]}>
      {(props) =>
        options ? (
          <select {...props} class="input" value={value} required onChange={(event) => onChange(event.target.value)}>
            <option value="">–</option>
            {options.map((option) => (
              <option key={option.title} value={String(option.value)}>
                {option.title}
              </option>
            ))}
          </select>
        ) : (
          <input
            {...props}
            class="input"
            value={value}
            autofocus
            autocomplete="off"
            onInput={(event) => onChange(event.target.value)}
          />
        )
      }
    </Field>
  );
}

function valueType(meta, field, rows) {
  const type = typeOf(meta, field, rows);
  if (type === 'integer') return 'number';
  if (type !== 'array') return type;
  return meta.schema?.properties?.[field]?.items?.type ?? 'string';
}

function Foot({ onText }) {
  return (
    <div class="row end">
      {onText && (
        <Button kind="quiet" onClick={onText}>
          {text.asText}
        </Button>
      )}
      <Button type="submit" kind="main">
        {common.apply}
      </Button>
    </div>
  );
}
