// Makes the requests that change records, and those that undo them.
import { ifMatch, ifNew } from '../../api/conditions.js';
import { isObject, same } from '../../api/json.js';
import { isFile } from '../../objects/attachment/file.js';
import { merge, putAt } from '../../objects/edit/merge.js';

/**
 * A record as it was read.
 * @typedef {object} Stored
 * @property {string} id
 * @property {string} path
 * @property {any} modified its last_modified
 * @property {any} data without what the server sets
 * @property {any} [permissions]
 */

/** @typedef {import('./work.js').Write} Write */

/**
 * @typedef {object} Edit
 * @property {'set' | 'remove' | 'rename'} action
 * @property {string} field
 * @property {string[]} [path] of a member inside an object: ['address', 'city']
 * @property {any} [value] for set
 * @property {string} [to] for rename: the new name
 */

/** Returns the object that has the member at a path; undefined if there is none. */
const parentOf = (data, path) =>
  path
    .slice(0, -1)
    .reduce((inner, name) => (isObject(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined), data);

/**
 * Returns the data with the edits done. No value is lost by accident: a field is not renamed if the new name is
 * taken, and a value that is no object gets no members.
 */
export function edited(data, edits) {
  return edits.reduce((now, { action, field, path = [field], value, to }) => {
    const parent = parentOf(now, path);
    if (action === 'set') return parent === undefined || isObject(parent) ? putAt(now, path, value) : now;
    if (!isObject(parent) || !Object.hasOwn(parent, path.at(-1))) return now;
    if (action === 'remove') return putAt(now, path, undefined);
    return Object.hasOwn(parent, to) ? now : putAt(putAt(now, path, undefined), path.with(-1, to), parent[path.at(-1)]);
  }, data);
}

const pointer = (field) => `/data/${field.replaceAll('~', '~0').replaceAll('/', '~1')}`;

/** Returns the JSON patch between two versions. Unlike a merge patch, it can store null. */
export function patchOf(from, to) {
  const removed = Object.keys(from).filter((field) => !Object.hasOwn(to, field));
  const changed = Object.keys(to).filter((field) => !Object.hasOwn(from, field) || !same(from[field], to[field]));
  return [
    ...removed.map((field) => ({ op: 'remove', path: pointer(field) })),
    ...changed.map((field) => ({ op: 'add', path: pointer(field), value: to[field] })),
  ];
}

/** Changes some fields of a record. @param {Stored} record @returns {Write} */
export const change = (record, data) => ({
  id: record.id,
  path: record.path,
  method: 'PATCH',
  headers: { ...ifMatch(record.modified), 'Content-Type': 'application/json-patch+json' },
  body: patchOf(record.data, data),
  undo: backTo(record, data),
});

/**
 * Replaces the data of a record, and its permissions if there are any. Those must name each permission that the
 * record has.
 * @param {Stored} record
 * @returns {Write}
 */
export const replace = (record, data, permissions) => ({
  id: record.id,
  path: record.path,
  method: 'PUT',
  headers: ifMatch(record.modified),
  body: permissions ? { data, permissions } : { data },
  undo: backTo(record, data, Boolean(permissions)),
});

/** Puts the old data back, and keeps what others have changed since. */
const backTo =
  (record, written, withPermissions = false) =>
  (answer) => {
    const write = (modified, data) => ({
      id: record.id,
      path: record.path,
      method: 'PUT',
      headers: ifMatch(modified),
      body: withPermissions ? { data, permissions: record.permissions } : { data },
    });
    if (withPermissions) return write(answer.data.last_modified, record.data); // others can have changed them too
    return {
      ...write(answer.data.last_modified, record.data),
      merge: ({ id, last_modified: modified, ...theirs }) => {
        const { merged, conflicts } = merge(written, record.data, theirs);
        return conflicts.length ? null : write(modified, merged);
      },
    };
  };

/** Creates a record. @returns {Write} */
export const create = (id, path, data, permissions) => ({
  id,
  path,
  method: 'PUT',
  headers: ifNew,
  body: isObject(permissions) && Object.keys(permissions).length ? { data, permissions } : { data },
  undo: (answer) => ({ id, path, method: 'DELETE', headers: ifMatch(answer.data.last_modified) }),
});

/**
 * Deletes a record.
 * @param {Stored} record
 * @param {(id: string) => any} [permissions] returns those that the record had
 * @returns {Write}
 */
export const remove = (record, permissions = () => record.permissions) => ({
  id: record.id,
  path: record.path,
  method: 'DELETE',
  headers: ifMatch(record.modified),
  losesFile: isFile(record.data.attachment),
  undo: () => create(record.id, record.path, record.data, permissions(record.id)),
});
