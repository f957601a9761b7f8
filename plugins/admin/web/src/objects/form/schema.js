// Reads JSON schemas for forms. It treats all drafts from 4 to 2020-12 alike.
import { isNumber, isObject, own, same } from '../../api/json.js';

const deepest = 30; // a longer chain of references is a loop

/**
 * Returns a schema with references resolved and allOf merged.
 * @param {any} schema
 * @param {any} root the whole schema, to which references refer
 */
export function resolve(schema, root, depth = 0) {
  if (!isObject(schema) || depth > deepest) return {};
  let found = schema;
  if (typeof schema.$ref === 'string') {
    const { $ref, ...beside } = schema;
    found = { ...resolve(target(root, $ref), root, depth + 1), ...beside };
  }
  if (!Array.isArray(found.allOf)) return found;
  const { allOf, ...rest } = found;
  return [...allOf.map((part) => resolve(part, root, depth + 1)), rest].reduce(join);
}

function join(a, b) {
  return {
    ...a,
    ...b,
    properties: a.properties || b.properties ? { ...a.properties, ...b.properties } : undefined,
    required: [...(a.required ?? []), ...(b.required ?? [])],
  };
}

/** Returns the part of a schema that '#/$defs/address' refers to. */
function target(root, reference) {
  if (reference === '#') return root;
  if (!reference.startsWith('#/')) return undefined;
  let found = root;
  for (const part of reference.slice(2).split('/')) {
    found = found?.[decodeURIComponent(part).replaceAll('~1', '/').replaceAll('~0', '~')];
  }
  return found;
}

/**
 * Returns the path and the schema of a member that is written as 'address.city'. A dot can also be part of a name.
 * @param {any} schema of the object
 * @param {string} field
 * @param {any} [value] the object, if there is one
 * @returns {{path: string[], schema: any}}
 */
export function memberAt(schema, field, value = {}) {
  const within = (outer, name) => resolve(own(resolve(outer, schema).properties, name), schema);
  const whole = !field.includes('.') || own(resolve(schema, schema).properties, field) || Object.hasOwn(value, field);
  const path = whole ? [field] : field.split('.');
  return { path, schema: path.reduce(within, schema) };
}

/** Returns the JSON type of a value. */
export function typeOf(value) {
  if (value === null) return 'null';
  if (isNumber(value)) return 'number';
  return Array.isArray(value) ? 'array' : typeof value;
}

const typesOf = (schema) => [schema.type ?? []].flat();

/** Returns the type that a schema requires besides null; undefined if there are several or none. */
export function mainType(schema) {
  const types = typesOf(schema).filter((type) => type !== 'null');
  if (types.length === 1) return types[0];
  if (!types.length && isObject(schema.properties)) return 'object';
  if (!types.length && schema.items) return 'array';
  return undefined;
}

/** Returns the values to choose from, with their titles; null if any value is allowed. */
export function choices(schema) {
  if (Array.isArray(schema.enum)) {
    const titles = schema.enumNames ?? [];
    return schema.enum.map((value, i) => ({ value, title: String(titles[i] ?? (value === null ? 'null' : value)) }));
  }
  const options = schema.oneOf ?? schema.anyOf;
  if (
    !Array.isArray(options) ||
    !options.length ||
    !options.every((option) => isObject(option) && Object.hasOwn(option, 'const'))
  ) {
    return null;
  }
  return options.map(({ const: value, title }) => ({ value, title: title ?? String(value) }));
}

/** Returns the schemas of oneOf or anyOf; null if there are none. */
export function variants(schema, root) {
  const options = schema.oneOf ?? schema.anyOf;
  if (!Array.isArray(options) || choices(schema)) return null;
  const { oneOf, anyOf, ...shared } = schema;
  return options.map((option) => join(shared, resolve(option, root)));
}

/** Whether a value fits a schema by its type, its required members and its constants. */
export function fits(schema, value, root) {
  const type = typeOf(value);
  const types = typesOf(schema);
  if (types.length && !types.some((one) => one === type || (one === 'integer' && type === 'number'))) return false;
  if (Object.hasOwn(schema, 'const')) return same(schema.const, value);
  if (Array.isArray(schema.enum)) return schema.enum.some((one) => same(one, value));
  if (type !== 'object') return true;
  if ((schema.required ?? []).some((key) => !Object.hasOwn(value, key))) return false;
  return Object.entries(schema.properties ?? {}).every(([key, inner]) => {
    const resolved = resolve(inner, root);
    return (
      !Object.hasOwn(value, key) || !(resolved.const !== undefined || resolved.enum) || fits(resolved, value[key], root)
    );
  });
}

/** Returns a schema for a value. */
export function schemaFor(value) {
  const type = typeOf(value);
  if (type === 'object') {
    return {
      type,
      properties: Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, schemaFor(inner)])),
    };
  }
  if (type !== 'array') return type === 'null' ? {} : { type };
  const types = new Set(value.map(typeOf));
  return types.size === 1
    ? { type, items: schemaFor(value[0]) }
    : { type, items: types.size ? {} : { type: 'string' } };
}

/** Returns a schema with all members of these objects, none of them required. */
export function schemaLike(objects) {
  const properties = objects.map(({ id, last_modified: changed, ...object }) => schemaFor(object).properties);
  return {
    type: 'object',
    properties: properties.reduce((all, some) => ({ ...all, ...some }), {}),
    additionalProperties: true,
  };
}

/** Returns the initial value for a schema. */
export function initial(schema, root) {
  if (schema.default !== undefined) return schema.default;
  if (schema.const !== undefined) return schema.const;
  if (mainType(schema) !== 'object') return undefined;
  let value = {};
  for (const [key, inner] of Object.entries(schema.properties ?? {})) {
    const resolved = resolve(inner, root);
    const begin =
      mainType(resolved) === 'object' && !schema.required?.includes(key) ? undefined : initial(resolved, root);
    if (begin !== undefined) value = { ...value, [key]: begin };
  }
  return value;
}
