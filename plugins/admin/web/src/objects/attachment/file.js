import { put } from '../../api/json.js';

/** Whether a value describes an attached file. Users can write anything into the member, so check. */
export const isFile = (value) =>
  ['filename', 'location', 'mimetype'].every((name) => typeof value?.[name] === 'string');

/**
 * Returns older or copied data with the attachment that the record has now. A file is not in the history, and
 * belongs to one record.
 */
export const withFileOf = (now, data) =>
  isFile(now?.attachment) || isFile(data.attachment) ? put(data, 'attachment', now?.attachment) : data;
