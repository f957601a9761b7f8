// All texts that the page shows, by screen. Use short sentences and common words. A text that contains
// a number or a name is a function.

/** 1,234 */
export const count = (n) => Number(n).toLocaleString('en');

/** 1 record, 2 records */
export const some = (n, one, more = one + 's') => `${count(n)} ${n === 1 ? one : more}`;

export const common = {
  product: 'quinto',
  cancel: 'Cancel',
  close: 'Close',
  save: 'Save',
  saving: 'Saving…',
  create: 'Create',
  remove: 'Delete',
  undo: 'Undo',
  copy: 'Copy',
  copied: 'Copied',
  open: 'Open',
  more: 'More',
  back: 'Back',
  required: 'required',
  loading: 'Loading…',
  tryAgain: 'Try again',
  apply: 'Apply',
  discard: 'Discard',
  removeAccess: 'Remove',
  kinds: { bucket: 'bucket', collection: 'collection', record: 'record', group: 'group' },
  tabs: {
    records: 'Records',
    collections: 'Collections',
    groups: 'Groups',
    schema: 'Schema',
    rules: 'Rules',
    indexes: 'Indexes',
    access: 'Access',
    history: 'History',
    webhooks: 'Webhooks',
    settings: 'Settings',
  },
  details: 'Details',
  reload: 'Reload',
  outdated: 'This page has a newer version.',
  skip: 'Skip to the content',
  views: 'Views',
  select: (id) => `Select ${id}`,
  selectAll: 'Select all',
  typeToConfirm: (text) => `Type “${text}” to confirm`,
  gone: 'This does not exist, or you are not allowed to see it.',
  forbidden: 'You are not allowed to do this. Anybody who can write here can give you access.',
};

export const failed = {
  status: (status) => `The server answered ${status}.`,
  silent: 'The server does not answer.',
  noJson: 'The answer is no JSON: a proxy may have made it.',
  cut: 'The connection was lost before the end.',
};

export const sections = {
  reviews: 'Reviews',
  data: 'Data',
  search: 'Search',
  hooks: 'Hooks',
  cluster: 'Cluster',
  backups: 'Backups',
  users: 'Users',
  api: 'API',
  settings: 'Settings',
  log: 'Log',
  audit: 'Audit',
  alarm: 'needs attention',
};

export const login = {
  title: (name) => `Sign in to ${name}`,
  about: 'quinto stores the data of applications. Here you can see it, change it and share it.',
  name: 'Name',
  password: 'Password',
  submit: 'Sign in',
  busy: 'Signing in…',
  wrong: 'The name or the password is wrong.',
  or: 'or',
  with: (provider) => `Sign in with ${provider}`,
  expired: 'Your login has expired. Sign in again to continue. Nothing that you typed is lost.',
  idle: 'You were signed out because nothing happened for a while. What you typed is still here.',
  anyPair: 'This server accepts any name and password. Each combination is a different user.',
  plain: 'This connection is not encrypted. Others in your network can read your password.',
  none: 'This page does not support any of the login methods of this server.',
  refused: (reason) => `The provider refused the login: ${reason}`,
  madeAccount: (name) => `Welcome. The account ${name} is new.`,
  sessionName: 'Admin page',
  oldLink: 'This link was used already, or is too old. The command quinto admin prints a new one.',
  first: 'Nobody has an account yet. To sign in without one, run this on the server and open the link:',
  command: 'quinto admin',
  code: 'Code',
  codeHelp: 'From your authenticator app, or one of your recovery codes.',
  passkey: 'Sign in with a passkey',
  wrongPasskey: 'This passkey was not accepted. A new password ends all passkeys.',
  passkeyFailed: {
    NotAllowedError: 'No passkey was used.',
    InvalidStateError: 'This device has a passkey for you already.',
    SecurityError: 'Passkeys do not work at this address. See the setting quinto.passkey_origins.',
  },
  needsFactor:
    'Administrators need a passkey or a one-time code here. To set one up, run this on the server and open the link:',
  factorCommand: (name = 'NAME') => `quinto admin --account ${name}`,
};

export const frame = {
  sections: 'Sections',
  account: (name) => `Signed in as ${name}`,
  signOut: 'Sign out',
  theme: 'Theme',
  themes: { system: 'System', light: 'Light', dark: 'Dark' },
  keys: 'Keys',
  sessions: 'My sessions',
  licenses: 'Licences',
  silent: 'The server does not answer.',
  saves: 'Your changes are saved as soon as the server can write.',
  waiting: (seconds) => `Next try in ${seconds} s.`,
  backoff: 'The server is busy. Some things can take longer.',
  unsaved: 'Sign out and lose your changes?',
  unsavedText: 'You have changes that are not saved yet.',
  tryNow: 'Try now',
  // A node that has just started says decades, because it does not know.
  stale: (seconds) =>
    `The cluster has no leader. The data can be ${seconds < 1e8 ? `${some(seconds, 'second')} ` : ''}old, and nobody can write.`,
  readonly: 'This server is read-only.',
  eos: (date) => `This service ends on ${date}.`,
};

export const keys = {
  title: 'Keys',
  rows: [
    ['↑ ↓', 'Previous or next row or record'],
    ['Enter', 'Open'],
    ['Space', 'Select'],
    ['n', 'New'],
    ['← →', 'In a row: previous or next cell'],
    ['e', 'Edit the cell, or the open record'],
    ['Ctrl A', 'Select all rows'],
    ['/', 'Filter'],
    ['Ctrl K', 'Find anything'],
    ['Ctrl S', 'Save'],
    ['Alt ← →', 'On a column title: change its width'],
    ['Esc', 'Close'],
    ['?', 'This list'],
  ],
};

export const tree = {
  label: 'Buckets and collections',
  find: 'Find a collection',
  pinned: 'Pinned',
  shared: 'Shared with me',
  own: 'My own bucket',
  open: 'Collections',
  all: 'All collections…',
  more: 'More buckets',
  newBucket: 'New bucket',
};

export const time = {
  now: 'now',
  minutes: (n) => `${n} min`,
  hours: (n) => `${n} h`,
  days: (n) => some(n, 'day'),
};

export const overview = {
  alarms: {
    cluster: 'Something is wrong in the cluster. See what.',
    hooks: 'Some changes are not delivered. See why.',
  },
  title: 'Overview',
  empty: 'This server is empty',
  unshared: 'Nothing is shared with you',
  exposure: 'What strangers can do',
  emptyText: 'Records are in collections, and collections are in buckets. Start with a bucket.',
  first: 'Create the first bucket',
  orCurl: 'Or from a shell:',
  places: 'Your collections',
  changes: 'Newest changes',
  actions: { create: 'created', update: 'changed', delete: 'deleted' },
  in: 'in',
};

export const make = {
  title: { bucket: 'New bucket', collection: 'New collection', group: 'New group' },
  about: {
    bucket: 'A bucket holds collections and groups, and says who may use them.',
    collection: 'A collection is a list of records.',
    group: 'A group lets you give access to several people at once.',
  },
  id: 'Name',
  help: 'The name is part of the URL and cannot be changed later.',
  wrong: 'Use letters, digits, _ and -. The first character must be a letter or a digit.',
  taken: {
    bucket: 'A bucket with this name already exists.',
    collection: 'A collection with this name already exists.',
    group: 'A group with this name already exists.',
  },
  forbidden: {
    bucket: 'You are not allowed to create buckets. The setting bucket_create_principals says who is.',
    collection: 'You are not allowed to create collections here.',
    group: 'You are not allowed to create groups here.',
  },
};

export const bucket = {
  up: 'Overview',
  label: (id) => `Collections of ${id}`,
  collection: 'Collection',
  records: 'Records',
  fields: 'Fields',
  changed: 'Changed',
  total: (n) => some(n, 'collection'),
  none: 'No collections yet',
  noneText: 'A collection is a list of records, such as articles or orders.',
  newCollection: 'New collection',
};

export const groups = {
  about: 'If you give access to a group, all its members get it.',
  label: (id) => `Groups of ${id}`,
  group: 'Group',
  members: 'Members',
  help: 'Names of accounts. Press Enter after each.',
  new: 'New group',
  none: 'No groups yet',
  deleted: (id) => `The group ${id} is deleted.`,
};

export const collection = {
  pin: 'Pin to the top of the list',
  unpin: 'Unpin',
};

export const settings = {
  sort: 'Order of the records',
  sortHelp: 'A field name. Put - before it for the reverse order. If empty, the newest records come first.',
  columns: 'Columns of the table',
  columnsHelp: 'For users who have not chosen other columns.',
  cache: 'Cache for anonymous readers, in seconds',
  cacheHelp: 'If empty or 0, answers are not cached.',
  delete: { bucket: 'Delete this bucket', collection: 'Delete this collection' },
  deleteHelp: {
    bucket: 'This deletes all its collections, records, groups and its history. It cannot be undone.',
    collection: 'This deletes all its records. It cannot be undone, so export them first.',
  },
  deleteTitle: { bucket: (id) => `Delete the bucket ${id}?`, collection: (id) => `Delete the collection ${id}?` },
  deleteText: {
    bucket: (n) => `${n === null ? 'Everything' : `${some(n, 'collection')} with all records`} in it will be deleted.`,
    collection: (n, published) =>
      `${n === null ? 'All records' : some(n, 'record')} in it will be deleted.` +
      (published ? ' Its published copy is emptied without a review, and so is that of each device.' : ''),
  },
  deleted: (id) => `${id} is deleted.`,
};

export const search = {
  title: 'Search',
  about: 'Find records by any text in them, such as a name or an order number. Find collections and buckets by name.',
  label: 'Text, name, id or URL',
  placeholder: 'Text, name, id or URL',
  results: 'Results',
  screen: 'screen',
  none: 'Nothing found.',
  looking: (n, all) => `Looked in ${n} of ${all} places…`,
  everywhere: (query) => `Search for “${query}” in all records`,
  records: 'Records with this text',
  searching: 'Searching all records…',
  searched: (found, n, more) =>
    `${found ? `${some(found, 'record')} found` : 'Nothing found'}${n ? `, ${count(n)} searched` : ''}${more ? ' so far' : ''}.`,
  stop: 'Stop',
  goOn: 'Go on',
};

export const records = {
  label: (name) => `Records of ${name}`,
  changed: 'Changed',
  slowSort: 'Without an index, sorting takes a moment, because the server has to read the whole list.',
  new: 'New record',
  menu: 'More actions for this list',
  export: 'Export…',
  goToDate: 'Go to a date',
  goToDateHelp: 'The list then begins with the newest record that was changed before this time.',
  copyCurl: 'Copy the request as curl',
  copyLink: 'Copy a link to this view',
  total: (n) => some(n, 'record'),
  fresh: (n) => `${n} new or changed – show`,
  states: {
    connecting: 'Connecting: changes by others do not appear yet',
    live: 'Live: changes by others appear at once',
    paused: 'Paused',
    ended: 'Not live: the server has closed the connection',
  },
  none: 'No records yet',
  orCurl: 'Or add one from a shell:',
  noMatch: 'No record matches this filter',
  lessFilter: 'Remove the last condition',
};

export const rules = {
  title: 'Rules',
  about: 'Rules narrow what permissions allow. They bind everybody except administrators.',
  help: 'Expressions see user, old, new, id, now, changed, shares, member(group) and get(collection, id).',
  template: 'Begin with:',
  templates: { own: 'Own records', moderated: 'Author and moderators', append: 'Append only' },
  save: 'Save the rules',
  saved: 'The rules are saved.',
  broken: 'This is not a JSON object.',
  unknown: (keys) => `Only these belong here: ${keys.join(', ')}.`,
  outdated: 'Somebody else has changed the rules meanwhile. Copy yours, and reload the page.',
  writers: 'Who can write the collection can remove its rules. Give members “edit records” under Access.',
  building: 'is being built',
  ready: 'holds for each new value',
  clash: 'has the same as',
  dangling: 'refers to a record that does not exist',
  more: 'Not all records are listed.',
  noUndo: 'Undo may not bring all of it back',
  followers: (ids) => `Records in ${ids.join(', ')} that refer to it are deleted or changed too, and stay so.`,
  recreated: 'Unless you are an administrator, the rules treat a restored record as a new one of yours.',
  tryTitle: 'Try as this person',
  tryHelp: 'It uses the rules above, saved or not. Nothing is written, and no gatekeeper is asked.',
  person: 'Person',
  personHelp: 'Leave it empty for somebody who is not signed in.',
  action: 'Action',
  actions: { PUT: 'Create or replace', PATCH: 'Change fields', DELETE: 'Delete' },
  record: 'Id of the record',
  fields: 'Fields, as JSON',
  tryIt: 'Try',
  allowed: 'Allowed.',
  refusedBy: (rule) => `Refused by ${rule}:`,
  refused: (status) => `Refused with ${status}:`,
};

export const reference = {
  open: (id) => `Open ${id}`,
  help: (collection) => `A record of ${collection}. Type to search.`,
};

export const indexes = {
  about: 'An index makes filters, sorting or a text search fast. It costs disk space, and a little time in each write.',
  none: 'No indexes yet',
  add: 'Add an index',
  slow: (n, fields) => `The server read ${count(n)} records for this list. An index on ${fields} makes it faster.`,
  accept: 'Create the index',
  search: 'Search these records',
  name: 'Name',
  nameHelp: 'Letters, digits and _. A text search is a filter with this name.',
  taken: 'There is an index with this name.',
  kind: 'For',
  kinds: { values: 'Filters and sorting', each: 'Items of a list', text: 'Text search' },
  fields: 'Fields',
  fieldsHelp: {
    values: 'Up to 3, with commas: first those that must be equal, then the one to sort by.',
    each: 'The field with the list, such as tags.',
    text: 'Up to 8, with commas, the most important first.',
  },
  several: (n) => `These are ${n} fields. A name with a comma needs quotes: "City, state".`,
  count: 'Keep a count for each value',
  counted: 'with counts',
  states: { ready: () => 'Ready', building: (done) => `Building: ${done} %` },
  uses: (n) => `${n ? `Used ${some(n, 'time')}` : 'Not used'} since this node started.`,
  times: (n) => some(n, 'time'),
  added: (name) => `The index ${name} is being built.`,
  deleted: (name) => `The index ${name} is deleted.`,
};

export const filter = {
  add: 'Filter',
  edit: 'Change the condition',
  remove: (field) => `Remove the condition on ${field}`,
  field: 'Field',
  comparison: 'Comparison',
  value: 'Value',
  moment: 'Date and time',
  asText: 'As text',
  textHelp: 'The filter as in a URL of the API, such as status=paid&min_total=100',
  flags: { true: 'yes', false: 'no' },
  help: {
    in_: 'Several values, separated by commas',
    exclude_: 'Several values, separated by commas',
    contains_any_: 'Several values, separated by commas',
    like_: 'A part of the text. * stands for any characters.',
  },
  comparisons: {
    '': 'is',
    not_: 'is not',
    like_: 'contains the text',
    min_: 'is at least',
    max_: 'is at most',
    gt_: 'is more than',
    lt_: 'is less than',
    in_: 'is one of',
    exclude_: 'is none of',
    contains_: 'has the item',
    contains_any_: 'has one of the items',
    has_: 'exists',
  },
  chip: (field, comparison, value) => {
    const signs = { '': '=', not_: '≠', like_: '~', min_: '≥', max_: '≤', gt_: '>', lt_: '<' };
    if (comparison === 'has_') return `${field} ${value === 'false' ? 'is missing' : 'exists'}`;
    return `${field} ${signs[comparison] ?? filter.comparisons[comparison]} ${value}`;
  },
};

export const columns = {
  title: 'Columns',
  hidden: (n) => `Columns: ${count(n)} hidden`,
  up: (field) => `Move ${field} to the front`,
  down: (field) => `Move ${field} to the back`,
  reset: 'Reset',
  share: 'Save for everybody',
  shared: 'Everybody now sees these columns in this order.',
};

export const views = {
  title: 'Views',
  name: 'Name of this view',
  help: 'Saves the filter and the order.',
  mine: 'Mine, in this browser',
  shared: 'For everybody',
  share: 'For everybody who can see this collection',
  saved: (name) => `Everybody now sees the view ${name}.`,
  removed: (name) => `Nobody sees the view ${name} any more.`,
  remove: (name) => `Delete the view ${name}`,
  all: 'Show all records',
};

export const selected = {
  label: 'Selected records',
  count: (n) => `${count(n)} selected`,
  export: 'Export',
  clear: 'Clear the selection',
  title: 'Delete records',
  sure: (n) => `Delete ${some(n, 'record')}?`,
  sureText: 'You can undo this for half a minute. After that, each record can be restored from its history.',
};

export const bulk = {
  edit: 'Edit…',
  all: (n) => `Select all ${count(n)}`,
  allMatching: (n) => `Select all ${count(n)} that match`,
  title: (n) => `Edit ${some(n, 'record')}`,
  action: 'Action',
  actions: { set: 'Set', remove: 'Remove', rename: 'Rename' },
  field: 'Field',
  kind: 'Type',
  newName: 'New name',
  another: 'Another field',
  drop: (n) => `Remove step ${n}`,
  preview: 'Preview',
  reading: (n) => `Reading: ${some(n, 'record')} so far…`,
  changes: (n) => `${some(n, 'record')} will change.`,
  unchanged: (n) => `${some(n, 'record')} will stay as they are.`,
  taken: 'A field is not renamed where the new name is taken.',
  first: 'The first changes:',
  back: 'Back',
  run: (n) => `Change ${some(n, 'record')}`,
  tooMany: 'These records have more than 200 MB, too much for a browser. Select fewer of them.',
  doing: {
    edit: 'Changing records',
    remove: 'Deleting records',
    import: 'Importing records',
    back: 'Putting back',
    undo: 'Undoing',
  },
  did: {
    edit: (n) => `${some(n, 'record')} changed.`,
    remove: (n) => `${some(n, 'record')} deleted.`,
    import: (n) => `${some(n, 'record')} imported.`,
    back: (n) => `${count(n)} put back as before.`,
    undo: (n) => `${some(n, 'record')} put back.`,
  },
  progress: (n, all) => `${count(n)} of ${count(all)}`,
  stop: 'Stop',
  stopped: 'Stopped. You can go on, or close this window and keep what is done.',
  goOn: 'Continue',
  refused: 'Nothing was changed, because these few records are written together or not at all:',
  skipped: (n) => `${some(n, 'record was', 'records were')} skipped:`,
  why: {
    403: 'You are not allowed to change it.',
    404: 'Somebody has deleted it.',
    412: 'Somebody else has just changed it.',
  },
  exists: 'It exists again.',
  more: (n) => `and ${count(n)} more`,
  save: 'Save this list',
};

export const importing = {
  title: 'Import records',
  open: 'Import…',
  file: 'File',
  fileHelp: 'JSON lines, JSON or CSV. The first line of a CSV file has the names of the fields.',
  paste: 'Or paste the records here',
  tooLarge: 'This file has more than 100 MB. Split it into smaller ones.',
  nothing: 'There are no records in it.',
  noText: 'This is not a text. In a spreadsheet, save it as CSV.',
  notUnicode: 'This is not UTF-8. Choose an encoding in which all of it can be read, and its letters look right.',
  encoding: 'Encoding',
  separator: 'Separator',
  decimal: 'Decimal mark',
  marks: { '\t': 'Tab', ';': 'Semicolon', ',': 'Comma', '|': 'Bar', '.': 'Point' },
  unclear: 'Not clear: 1.234 stays a text',
  fields: 'Fields',
  fieldsHelp: 'Which field gets the values of each column. Leave it empty to ignore the column. A stored field with texts gets texts.',
  ways: 'Records that exist already',
  way: { skip: 'Keep them as they are', replace: 'Replace them', merge: 'Change only the fields that are in the file' },
  check: 'Check',
  checking: 'Comparing with the stored records…',
  back: 'Back',
  fresh: (n) => `${some(n, 'record')} will be created.`,
  different: {
    skip: (n) => `${some(n, 'record')} exist already with other values, and will stay as they are.`,
    replace: (n) => `${some(n, 'record')} will be replaced.`,
    merge: (n) => `${some(n, 'record')} will be changed.`,
  },
  same: (n) => `${some(n, 'record')} are stored already, with the same values.`,
  refused: (n) => `${some(n, 'record')} cannot be imported:`,
  line: (n) => `Line ${count(n)}`,
  run: (n) => `Import ${some(n, 'record')}`,
  anyway: 'Also import records that do not fit the schema',
  noObject: 'This is not a record.',
  unclosed: (line) => `A quote or a bracket is not closed, or text follows it. Nothing up to line ${count(line)} can be read.`,
  cells: (n, columns) => `It has ${n} cells, but the first line has ${columns}.`,
  short: (n, lines) => `Cells are missing in ${some(n, 'row')}. Is the file cut off? See line ${lines.join(', ')}.`,
  stale: (n, lines) => `This undoes changes of ${some(n, 'record')} since the export. See line ${lines.join(', ')}.`,
  tombstone: 'This only says that a record was deleted.',
  taken: (field) => `Two values would go to "${field}". Rename one under Fields.`,
  reserved: (field) => `The server sets "${field}". Rename it under Fields.`,
  sameName: 'An object has the same name twice.',
  tooLong: (number) => `The number ${number} cannot be stored exactly. Put it in quotes.`,
  wrongId: 'The id has characters other than letters, digits, _ and -, or is too long.',
  twice: (line) => `Line ${count(line)} has the same id.`,
};

export const record = {
  new: 'New record',
  label: (id) => `Record ${id}`,
  views: 'Views of the record',
  tabs: { form: 'Form', json: 'JSON', history: 'History', access: 'Access', api: 'API' },
  json: 'Record as JSON',
  menu: 'More actions',
  duplicate: 'Duplicate',
  copyId: 'Copy id',
  copyUrl: 'Copy URL',
  copyJson: 'Copy as JSON',
  delete: 'Delete',
  deleted: (id) => `${id} is deleted.`,
  deletedByOthers: 'Somebody has deleted this record.',
  changedBefore: 'Somebody has just changed this record, so it was not deleted. Check it and try again.',
  id: 'Id',
  idHelp: 'If you leave this empty, the server chooses an id.',
  idWrong: 'Use letters, digits, _ and -. The first character must be a letter or a digit.',
  idTaken: 'A record with this id already exists.',
  previous: 'Previous record',
  next: 'Next record',
  discard: 'Discard changes',
  editField: (field) => `Edit ${field}`,
  draftKept: 'Your changes are kept, but not saved yet.',
  created: 'Created.',
  saved: 'Saved.',
  savedAndKept: (fields) => `Saved. Changes by others were kept: ${fields.join(', ')}.`,
  saveAnyway: 'Save anyway',
  noJson: 'This is not valid JSON yet.',
  invalid: 'Some fields are not filled in correctly.',
  doesNotFit: (n) => `${some(n, 'field does', 'fields do')} not fit the schema.`,
  gone: 'Somebody has deleted this record',
  goneText: 'You can create it again with your changes.',
  makeAgain: 'Create it again',
  goneNow: 'Somebody has deleted this record. Save to create it again.',
  changedNow: (fields) =>
    `Somebody else has changed ${fields.length ? fields.join(', ') : 'this record'}. If you save, both changes are kept.`,
  restored: 'The form now has the old version. Save to restore it.',
};

export const attachment = {
  title: 'Attachment',
  choose: 'Attach a file…',
  another: 'Replace…',
  drop: 'or drop a file here',
  replace: 'Replace',
  remove: 'Remove',
  sure: (action, name) => `${action} ${name}?`,
  noUndo: 'This cannot be undone: the history keeps no files.',
  sending: (name) => `Uploading ${name}`,
  sent: (part) => (part < 1 ? `${Math.floor(part * 100)} % sent` : 'Storing…'),
  stop: 'Stop',
  stopped: 'The upload was stopped.',
  attached: (name) => `${name} is attached.`,
  removed: 'The file is removed.',
  picture: (name) => `The picture ${name}`,
  changed: 'Somebody else has just changed the file. Look at it, and try again.',
  missing: 'The server does not have this file any more. Upload it again.',
  needed: 'Choose a file first.',
  loseTitle: (n) => `Also delete ${some(n, 'file')}?`,
  lose: 'An attachment is deleted with its record. Undo brings back the record, but not the file.',
  enabled: 'Records can have a file',
  enabledHelp: 'If this was never set, records can have one, but the list has no column for it.',
  required: 'Each new record needs one',
};

export const conflict = {
  title: 'Somebody else has changed the same fields',
  explanation: 'Choose which values to save. Nothing has been saved yet.',
  before: 'Before',
  mine: 'Yours',
  theirs: 'Theirs',
  absent: '(no value)',
  keep: 'Keep editing',
};

export const form = {
  noNumber: 'This is not a number.',
  noInteger: 'This is not a whole number.',
  foreign: (value) => `${value} (not one of the choices)`,
  add: 'Add',
  remove: (name) => `Remove ${name}`,
  up: 'Move up',
  down: 'Move down',
  form: 'Kind',
  variant: (n, type) => (type ? `${n}: ${type}` : String(n)),
  value: 'Value',
  asJson: 'As JSON',
  addField: 'Add a field',
  fieldName: 'Name',
  fieldType: 'Type',
  taken: 'A field with this name already exists.',
  kinds: { text: 'Text', number: 'Number', boolean: 'Yes or no', list: 'List', object: 'Object', null: 'null' },
};

const wrong = {
  required: 'is required',
  type: 'has the wrong type',
  enum: 'is not one of the choices',
  minLength: 'is too short',
  maxLength: 'is too long',
  pattern: 'does not have the right form',
  const: 'is not the one value that the schema allows',
  additionalProperties: 'is not in the schema',
};

const expected = {
  string: 'a text',
  number: 'a number',
  integer: 'a whole number',
  boolean: 'yes or no',
  array: 'a list',
};

export const check = {
  wrong(keyword, message) {
    const type = keyword === 'type' && expected[message.match(/Expected "(\w+)"\.$/)?.[1]];
    if (type) return `This must be ${type}.`;
    return wrong[keyword] ? `This ${wrong[keyword]}.` : message;
  },
};

export const access = {
  hidden: 'You cannot see who has access here. Only people who can write here can see it.',
  onlyYou: 'You can only ask this about yourself here.',
  question: 'What can this person do?',
  example: 'Type a name to find out',
  nameHelp: 'Check the spelling: if nobody has this name yet, whoever takes it gets access.',
  noAccount: (name) => `There is no account ${name}. Whoever creates it first gets this access.`,
  copyLink: 'Copy link',
  notInside: 'What is inside can have permissions of its own, which are not shown here.',
  writersStay: 'Whoever creates something gets write on it, and keeps that.',
  left: (who, n, records) => `${who} can still write ${some(n, records ? 'record' : 'object')}`,
  leftMore: (n) => `Only the newest ${count(n)} changes of this person were looked at.`,
  takeToo: 'Take that too',
  can: (what) => `can ${what}`,
  cannot: (what) => `cannot ${what}`,
  unclear: (what) => `${what}: unknown`,
  as: (name) => `, as ${name}`,
  setting: 'setting',
  by: ', by the',
  needs: {
    bucket: 'No permission of the bucket allows it.',
    group: 'No permission of the group or its bucket allows it.',
    collection: 'No permission of the collection or its bucket allows it.',
    record: 'No permission of the record, its collection or its bucket allows it.',
  },
  settingsMay: 'The settings of the server can still allow it.',
  blind: (names) => `You cannot see everything that counts here: ${names.join(', ')}.`,
  moreReasons: (n) => `and ${some(n, 'more reason')}`,
  who: 'Who',
  may: 'Can',
  from: 'From',
  here: 'here',
  you: 'you',
  change: 'Change',
  members: (n) => `(${some(n, 'member')})`,
  settingsToo: 'The settings of the server can give access to others.',
  alsoFrom: (name) => `The permissions of the ${name} count too, but you cannot see them.`,
  notAll: 'There are more. To find somebody, ask below.',
  permissions: {
    read: 'read',
    write: 'write',
    'record:create': 'create records',
    'record:write': 'edit records',
    'collection:create': 'create collections',
    'group:create': 'create groups',
  },
  everyone: 'everybody',
  authenticated: 'everybody who is signed in',
  group: (id) => `group ${id}`,
  person: 'A person',
  whom: 'Who',
  name: 'Name',
  shareWith: 'Share',
  share: 'Share',
  shareTitle: (who) => `Share with ${who}?`,
  shareAll: (who, what, object, creates, below) =>
    `Then ${who} can ${what} ${creates ? 'in ' : ''}the ${object}${below && !creates ? ' and everything in it' : ''}.`,
  shared: (who, what) => `${who} can now ${what}.`,
  remove: (who, what) => `Take ${what} from ${who}`,
  removeTitle: (who) => `Remove ${who}?`,
  taken: (who, what) => `The permission to ${what} is taken from ${who}.`,
  removeOwn: 'Remove your own access?',
  removeOwnText: (object) =>
    `You will no longer be able to change the ${object}. Somebody else has to give you access again.`,
  below: (names, more) =>
    names.length
      ? `This also counts for all that is in the bucket: ${names.join(', ')}${more ? ' and more' : ''}.`
      : 'This also counts for all that will be in the bucket.',
};

export const api = {
  read: 'Read it',
  replace: 'Replace it, unless somebody has changed it',
  change: 'Change some fields',
  remove: 'Delete it, unless somebody has changed it',
  since: 'List what has changed in the collection since',
  follow: 'Follow its changes',
};

export const schema = {
  unchecked: 'This server does not check records against their schema.',
  howOn:
    'This page checks them anyway. To make the server refuse records that do not fit, add this line to ' +
    '[app:main] in its file quinto.ini, and restart it:',
  none: 'No schema yet',
  noneText: 'A schema lists the fields of a record. Forms, columns and filters use it.',
  begin: 'Start with one field',
  make: 'Make it from the data',
  made: (n) => `Made from ${some(n, 'record')}. Check it, then save.`,
  json: 'Schema as JSON',
  add: 'Add a field',
  newName: 'field',
  name: 'Name',
  title: 'Label',
  type: 'Type',
  required: 'Required',
  help: 'Help text',
  more: 'Label, help, choices',
  choices: 'Choices (empty: any text)',
  up: (name) => `Move ${name} up`,
  down: (name) => `Move ${name} down`,
  remove: (name) => `Remove ${name}`,
  types: {
    text: 'Text',
    long: 'Long text',
    number: 'Number',
    integer: 'Whole number',
    boolean: 'Yes or no',
    list: 'List of texts',
    object: 'Object',
    other: 'Other (see JSON)',
  },
  compare: 'Check existing records',
  misfits: (n) => `${some(n, 'existing record does', 'existing records do')} not fit this schema.`,
  compared: (wrong, n) =>
    wrong
      ? `Records checked: ${n}. ${some(wrong, 'of them does', 'of them do')} not fit:`
      : `Records checked: ${n}. All of them fit.`,
};

export const history = {
  off: 'The history is off',
  howOn: 'To record who changes what, add this line to the settings of the server:',
  setting: 'Setting',
  none: 'No history',
  why: 'Nothing has been recorded about this object, or you are not allowed to see it.',
  actions: { create: 'Created', update: 'Changed', delete: 'Deleted' },
  by: (name) => `by ${name}`,
  nobody: 'an unknown user',
  restore: 'Restore',
  undoOne: 'Undo this change',
  undone: 'The fields have their earlier values. Access stays as it is.',
  overtaken: 'The same fields were changed again later. Undo that first, or restore a version.',
  person: 'Person',
  day: 'Day',
  itself: (kind, id) => `the ${kind} ${id}`,
  older: 'Show older versions',
  cut: 'The previous version is not available.',
  onlyDeleted: 'Only what was deleted',
  noneDeleted: 'Nothing was deleted',
  bringBack: 'Bring back',
  back: 'It is back.',
  show: 'Show',
  thereAgain: 'A new object with this id already exists.',
  noVersion: 'The history does not have the previous version.',
  same: 'Nothing changed.',
  access: 'Access',
  given: (who, permission) => `${who} can ${permission}`,
  taken: (who, permission) => `${who} can ${permission}`,
  more: (n) => `and ${count(n)} more`,
  changedSince: (who, fields) =>
    fields.length
      ? `Changed since by ${who}, so this stays: ${fields.join(', ')}.`
      : `Changed since by ${who}, so it stays.`,
  deletedSince: (who) => `Deleted since by ${who}.`,
  holdsOthers: 'It can hold what others have made. If nobody needs it, delete it in its settings.',
  tooManyChanges: (n) => `These are more than ${count(n)} changes. Choose a shorter time.`,
  tooManyVersions: 'It has changed too often since then.',
};

export const undoing = {
  open: 'Undo what somebody did…',
  title: 'Undo what somebody did',
  about: {
    1: 'This takes back all changes of one person in this bucket.',
    2: 'This takes back all changes of one person in this collection.',
    3: 'This takes back all changes of one person to this record.',
  },
  kept: 'What others have changed since then stays as it is.',
  who: 'Who',
  from: 'From',
  to: 'To',
  toHelp: 'If this is empty: until now',
  find: 'Preview',
  searching: 'Looking for the changes…',
  reading: (n, all) => `Comparing: ${count(n)} of ${count(all)}`,
  none: (who) => `${who} has changed nothing here in this time.`,
  found: (n) => (n ? `${count(n)} will be put back as before.` : 'There is nothing to undo.'),
  skipped: (n) => `${count(n)} will keep changes, for these reasons:`,
  run: (n) => `Put ${count(n)} back`,
  comesBack: 'It was deleted, and will be created again.',
  goesAway: 'It was created then, and will be deleted.',
};

export const past = {
  open: 'As it was on…',
  title: 'As it was on…',
  help: 'Shows the records of a collection at an earlier time, and what has changed since. Nothing is written yet.',
  collection: 'Collection',
  date: 'As it was on',
  show: 'Show',
  views: 'Which records',
  tabs: {
    then: (n) => `As it was (${n})`,
    changed: (n) => `Changed since (${n})`,
    deleted: (n) => `Deleted since (${n})`,
    added: (n) => `Added since (${n})`,
  },
  reading: (n) => `Reading: ${some(n, 'record')} so far…`,
  since: 'Since then',
  states: { same: 'not changed', changed: 'changed', deleted: 'deleted', added: 'added' },
  label: (name, date) => `Records of ${name} on ${date}`,
  none: {
    then: 'There were no records then',
    changed: 'No record has changed since then',
    deleted: 'No record was deleted since then',
    added: 'No record was added since then',
  },
  noneText: 'It can also be that the history does not go back so far.',
  back: {
    some: 'Bring back…',
    all: 'Bring all back…',
    title: 'Bring records back',
    found: (n) => (n ? `${some(n, 'record')} will be as before.` : 'These records have not changed since then.'),
  },
  remove: {
    some: 'Delete…',
    all: 'Delete all…',
    title: 'Delete records that were added since',
    found: (n) => `${some(n, 'record')} will be deleted.`,
  },
  about: {
    same: 'It has not changed since then.',
    changed: 'This has changed since then:',
    deleted: 'It was deleted since then. This was in it:',
    added: 'It was added since then. This is in it now:',
    absent: 'It did not exist then, or the history does not go back so far.',
  },
  tooLarge: 'The server is busy, or this collection had more than 48 MB then. That is too much for this view.',
  unproven: 'The history does not say that it was created after that time.',
  permissions: 'Deleted records come back with the permissions they had then. Those of other records stay as they are.',
};

const units = ['bytes', 'KB', 'MB', 'GB', 'TB'];

/** 2.1 GB */
export function size(bytes) {
  let unit = 0;
  for (; bytes >= 1000 && unit < units.length - 1; unit++) bytes /= 1000;
  return `${bytes < 10 && unit ? bytes.toFixed(1) : Math.round(bytes)} ${units[unit]}`;
}

/** 4 days */
export function span(ms) {
  const minutes = ms / 60_000;
  if (minutes < 1) return 'less than a minute';
  if (minutes < 90) return time.minutes(Math.round(minutes));
  return minutes < 2880 ? time.hours(Math.round(minutes / 60)) : time.days(Math.floor(minutes / 1440));
}

const are = (n) => (n === 1 ? 'is' : 'are');

const spare = (n) => {
  if (n < 0) return 'A majority is missing, so nobody can write.';
  return n === 0 ? 'None of them may be away.' : `${n === 1 ? 'One' : count(n)} of them may be away.`;
};

export const cluster = {
  title: 'Cluster',
  nothingFrom: (name) => `${name} does not answer, or runs an older version.`,
  ready: (n, all) => `${n} of ${all} ready`,
  leader: (name, ms) => (ms ? `${name} has led for ${span(ms)}` : `${name} leads`),
  noLeader: 'No leader: nobody can write',
  revision: (n) => `revision ${count(n)}`,
  term: (n) => `term ${n}`,
  away: (n) => {
    if (n < 0) return 'a majority is missing';
    return n === 0 ? 'no node may be away' : `${n === 1 ? 'one node' : some(n, 'node')} may be away`;
  },
  nodes: 'Nodes',
  columns: ['Node', 'Vote', 'Revision', 'Lag', 'Disk free', 'Data', 'Certificate', 'Version', 'Actions'],
  role: { leader: 'leader', follower: 'follower', replica: 'replica' },
  zone: (name) => `in ${name}`,
  aged: (lag, ms) => `${count(lag)} (${(ms / 1000).toFixed(1)} s)`,
  snapshot: (got, all) => `snapshot: ${Math.floor((100 * got) / all)} % of ${size(all)}`,
  silent: 'no answer',
  notReady: 'not ready',
  yes: 'yes',
  no: 'no',
  ended: 'ended',
  noCertificate: 'none',
  alarms: 'Alarms',
  meaning: 'What it means',
  settings: (name, names) => `${name}: these settings differ from the leader’s: ${names.join(', ')}`,
  settingsMeaning: 'These settings change what the server answers, so they must be the same on all nodes.',
  charts: 'The last 15 minutes',
  writes: 'Changes per second',
  lag: 'Largest lag',
  slow: 'Slowest 1 % of requests, this node',
  chart: (name, now, most) => `${name}: now ${now}, at most ${most}`,
  actions: (name) => `Actions for ${name}`,
  handOver: 'Hand over',
  transfer: 'Make it the leader',
  promote: 'Give it a vote',
  demote: 'Take its vote away',
  remove: 'Remove it…',
  busy: 'Working…',
  former: 'Names of removed nodes',
  formerText: 'A new node can only use one of these names after you have freed it.',
  forget: (name) => `Free ${name}`,
  ask: {
    transfer: {
      title: (name) => (name ? `Make ${name} the leader?` : 'Hand over leadership?'),
      text: () => 'Writes wait for a moment. Reads go on.',
      action: 'Hand over',
    },
    promote: {
      title: (name) => `Give ${name} a vote?`,
      text: (name) => `Then each write also waits for ${name}, if others are slower or away.`,
      action: 'Give it a vote',
    },
    demote: {
      title: (name) => `Take the vote of ${name} away?`,
      text: (name) => `${name} still gets all data and answers reads. It gets no vote until you give it one.`,
      action: 'Take it away',
    },
    remove: {
      title: (name) => `Remove ${name} from the cluster?`,
      text: (name) =>
        `The process of ${name} ends, and its folder can never be used again. This cannot be undone. ` +
        'To come back, the machine needs an empty folder.',
      action: 'Remove',
    },
    forget: {
      title: (name) => `Free the name ${name}?`,
      text: () => 'Then a new node with an empty folder can use it.',
      action: 'Free it',
    },
  },
  votes: ({ votes, alive, spare: left }) =>
    `Then there ${are(votes)} ${some(votes, 'vote')}, and ${count(alive)} of them ${alive === 1 ? 'answers' : 'answer'}. ${spare(left)}`,
  refused: 'The cluster will refuse this, because no majority that answers would be left.',
  here: 'Your browser is connected to this node. Open the page of another node afterwards.',
  unclear: 'The answer was lost.',
  leads: (name) => `${name} leads now.`,
  same: (name) => `${name} still leads.`,
};

export const restart = {
  open: 'Restart guide',
  title: 'Restart all nodes, one at a time',
  done: 'All nodes are restarted.',
  wait: (name) => `Wait until ${name} is ready again.`,
  unsafe: 'Do not restart a node now: all others are needed for a majority.',
  alone: 'While its only node restarts, the service is away.',
  next: (name) => `Restart ${name} now: stop it with SIGTERM, and start it with the same command.`,
  leaderNext: (name) => `Only ${name} is left. It leads, and hands over by itself when it stops.`,
  restarted: 'restarted',
  ready: 'ready',
};

export const commands = {
  title: 'For a shell',
  about: 'These are not safe in a browser, or need the machine of a node. DATA is the folder of a node there.',
  add: 'Add a node',
  addText:
    'Run this on the new machine, with the settings file of the others. The node gets a vote when it has all data.',
  addFirst:
    'This node has no gossip address, so others cannot join it yet. Set quinto.cluster and quinto.gossip first.',
  compare: 'Compare the contents of all nodes',
  compareText: 'Each node reads all of its data for this.',
  rebuild: 'Get damaged data from the others',
  rebuildText: 'Stop the node first. Its data is deleted, and comes back from the others when it starts.',
  replace: 'Replace a node whose disk is lost',
  replaceText: 'An empty node can then take its name.',
  recover: 'Go on after most nodes are lost for good',
  recoverText:
    'Stop all survivors first. This only shows what each one has. ' +
    'With --yes, one becomes the only member, and acknowledged writes can be lost.',
};

export const backups = {
  title: 'Backups',
  now: 'Back up now',
  asked: 'A backup has begun.',
  making: 'A backup is being made…',
  last: 'Last good backup',
  ago: (ms) => `${span(ms)} ago`,
  none: 'None yet',
  next: (ms) => (ms > 0 ? `The next one is due in ${span(ms)}.` : 'The next one is due now.'),
  place: (to, node) => `${node} stores them in ${to}.`,
  off: 'No backups are made',
  offText: 'Add these lines to the settings of all nodes, and restart them one at a time:',
  failing: (error) => `The last try failed: ${error}`,
  logFailing: (error) => `The log cannot be archived: ${error}`,
  gap: (gap) => `Moments are missing in the archived log: ${gap}`,
  windows: 'What can be restored',
  window: (from, to) => `Any moment from ${from} to ${to}`,
  point: (at) => `Only the moment of the backup, ${at}`,
  archives: 'Backups',
  columns: ['Made', 'Size', 'Revision', 'Checked', 'Actions'],
  sound: 'undamaged',
  whenMade: 'when it was made',
  damaged: (fault) => `damaged: ${fault}`,
  check: 'Check',
  checkOf: (when) => `Check the backup of ${when}`,
  checking: 'Checking…',
  restore: 'Restore',
  restoreText:
    'This makes a new cluster in an empty folder, on a machine that reaches the backups. ' +
    'Try it with --dry-run first. To bring back one bucket only, see quinto restore --help.',
  moment: 'Date and time',
  momentHelp: 'In your time zone. If you leave it empty, the latest state is restored.',
  command: 'The command',
};

export const nodeSettings = {
  title: 'Settings',
  help: (files) =>
    `To change a setting, edit ${files.join(', ') || 'the settings file'} and run quinto reload. It says if a restart is needed.`,
  find: 'Find a setting',
  show: 'Show',
  choices: { '': 'Those that are set', all: 'All, with defaults' },
  none: 'No setting has these words.',
  hidden: 'set, not shown',
  empty: 'empty',
  sources: {
    default: 'by default',
    file: 'from the file',
    environment: 'from the environment',
    'command line': 'from a flag',
  },
  differs: (names) => `Differs from the leader on ${names.join(', ')}. All nodes need the same value.`,
  ignored: 'This has no effect: quinto does not know it, or does not need it.',
};

export const log = {
  title: 'Log',
  help: 'The newest 1,000 lines of each node since its start. New lines appear at the top.',
  find: 'Find in the log',
  level: 'Level',
  levels: { '': 'All levels', warn: 'Warnings and errors', error: 'Errors' },
  node: 'Node',
  all: 'All nodes',
  none: 'There are no such lines.',
  older: 'Show older lines',
  pause: 'Pause',
  resume: 'Go on',
};

export const audit = {
  title: 'Audit log',
  help: 'Sign-ins, refusals, changes of credentials and what administrators did, on all nodes. The newest are at the top.',
  find: 'Find in the audit log',
  user: 'User',
  action: 'Action',
  result: 'Result',
  results: { '': 'All results', ok: 'Done', refused: 'Refused', failed: 'Failed', unknown: 'Unknown' },
  since: 'From',
  before: 'Before',
  again: 'Search again',
  none: 'There are no such events.',
  older: 'Show older events',
  anonymous: 'anonymous',
  admin: 'as administrator',
  times: (count) => `${count} more`,
  session: (id) => `session ${id}`,
  missing: (node, why) => `Events of ${node} can be missing: ${why}`,
};

export const hooks = {
  title: 'Hooks',
  about: 'Webhooks and other listeners get each change. What a receiver does not take is sent again.',
  add: 'Add a webhook',
  listener: 'Listener',
  columns: {
    lag: 'Revisions behind',
    partitions: 'Waiting collections',
    failing: 'Failing',
    delivered: 'Delivered',
    dead: 'Given up',
  },
  tips: {
    lag: 'How many revisions of the service the slowest collection is behind',
    partitions: 'Collections with changes that are not delivered yet',
    failing: 'Collections whose last delivery failed',
    delivered: 'Since the current leader was elected',
    dead: 'Changes that are no longer tried. You can send them again.',
  },
  actions: 'Actions',
  none: 'No hooks yet',
  noOther: 'No other hooks',
  gatekeeper: 'A gatekeeper is asked before writes, and can refuse them. It is in the setting event_listeners.',
  noneText: 'A webhook tells another program about each change, such as a search index or a mailer.',
  denied: 'You cannot see the event listeners. This line in the settings of all nodes gives you access:',
  watcher: 'You can only look. The setting quinto.hooks_principals says who can pause, test and send again.',
  trouble: (message) => `This may be out of date: ${message}`,
  of: (name, object) => `${name} of ${object}`,
  sentTo: (url) => `Sends to ${url}`,
};

export const condition = {
  missing: 'Not in the settings of the leader, so nothing is delivered',
  missingHelp: 'Add it to the settings of all nodes, or forget it if it is no longer needed.',
  paused: (by, reason) => `Paused${by ? ` by ${by}` : ''}: “${reason}”`,
  pausedHelp: 'Changes wait until you resume.',
  resuming: 'Asked to resume',
  failing: (n) => `Changes of ${some(n, 'collection')} not delivered`,
  failingHelp: (time) => `No change is lost. When the receiver works again, press “Try now”. The next try is ${time}.`,
  next: (time) => `Next try ${time}.`,
  lost: (from, to) => `Missed the changes from revision ${count(from)} to ${count(to)}`,
  lostHelp: 'They were deleted before they could be delivered. The receiver is told to read everything again.',
  dead: (n) => `${some(n, 'change')} given up`,
  deadHelp: 'They are no longer tried. Send them again below.',
  busy: (n) => `Delivering: ${some(n, 'collection waits', 'collections wait')}`,
  starting: 'Starting',
  fine: 'Everything is delivered',
  asked: {
    retry: 'Asked to try again now',
    replay: 'Asked to send old changes again',
    redeliver: 'Asked to send what was given up',
  },
};

/** What an error of a receiver usually means. */
export const meanings = [
  [/refused/, 'Nothing answers at the address of the receiver. Is it running?'],
  [/lookup|no such host/, 'The host name of the receiver is not known.'],
  [/time ?out|deadline/i, 'The receiver takes too long to answer.'],
  [/certificate|x509|tls/i, 'The encrypted connection fails. Check the certificate of the receiver.'],
  [/answered 40[13]/, 'The receiver does not accept the sender. Does it have the same secret?'],
  [/answered 40[45]/, 'The URL is wrong, or the receiver is not installed there.'],
  [/answered 410/, 'The receiver wants no more changes.'],
  [/answered 429/, 'The receiver gets too many requests.'],
  [/answered 3/, 'The receiver has moved. Redirects are not followed, so change the URL.'],
  [/answered 5/, 'The receiver has a problem of its own. Its log says more.'],
];

export const soon = {
  now: 'now',
  in: (amount) => `in ${amount}`,
  seconds: (n) => `${n} s`,
};

export const hookCommands = {
  pause: 'Pause',
  pauseTitle: (name) => `Pause ${name}?`,
  pauseText: 'Changes wait until you resume, and nothing is lost.',
  reason: 'Reason',
  reasonHelp: 'Your colleagues see it next to the listener.',
  paused: (name) => `${name} is paused.`,
  resume: 'Resume',
  resumed: (name) => `${name} continues.`,
  test: 'Test',
  testing: 'Testing…',
  taken: (name) => `${name}: the receiver took the test.`,
  refused: (name, error) => `${name}: the test failed: ${error}`,
  lastTest: 'Test:',
  testTaken: 'the receiver took it',
  retry: 'Try now',
  retried: (name) => `${name}: the waiting changes are sent now.`,
  replay: 'Send old changes again…',
  forget: 'Forget…',
  forgetTitle: (name) => `Forget ${name}?`,
  forgetText: 'This deletes its position and everything that was given up. It cannot be undone.',
  forgetAction: 'Forget',
  forgotten: (name) => `${name} is forgotten.`,
  more: (name) => `More actions for ${name}`,
};

export const replay = {
  title: (name) => `Send old changes to ${name} again`,
  since: 'All changes since',
  help: 'Choose a time shortly before the receiver lost data.',
  counting: 'Counting…',
  what: (n, more, lists) => `${more ? 'More than ' : ''}${some(n, 'change')} in ${some(lists, 'collection')}`,
  from: (revision) => `from revision ${count(revision)} on`,
  none: 'There are no changes for this listener since then.',
  oldest: (moment) => `Older changes are no longer kept. The first one is of ${moment}.`,
  ids: 'They keep their order and their ids, so a receiver can recognise what it already has.',
  tooMany: 'These are too many collections for one replay. Choose a later time.',
  send: 'Send again',
  asked: (name) => `${name} gets the changes again.`,
};

export const oneHook = {
  failing: 'Failing',
  dead: 'Given up',
  deadHelp: 'These changes failed for three days, or can never be delivered as they are.',
  deliveries: 'Newest deliveries',
  noDeliveries: 'Nothing has been sent since the current leader was elected.',
  list: 'Collection',
  change: 'Change',
  tries: 'Tries',
  next: 'Next try',
  error: 'Error',
  when: 'When',
  result: 'Result',
  since: 'Given up',
  taken: (n) => (n > 1 ? `delivered, try ${n}` : 'delivered'),
  failed: (n, error) => `try ${n}: ${error}`,
  actions: { create: 'created', update: 'changed', delete: 'deleted', flush: 'all data deleted' },
  sendAgain: (n) => (n ? `Send ${count(n)} again` : 'Send all again'),
  select: (revision) => `Select the change ${revision}`,
  selectAll: 'Select all changes that were given up',
  asked: 'asked',
  open: 'Open record',
  delivered: (n) => `${some(n, 'change was', 'changes were')} delivered.`,
  again: (n, error) => `${some(n, 'change')} failed again: ${error}`,
  all: (n) => `Show all ${count(n)}`,
};

export const adding = {
  title: 'Add a webhook',
  where: 'Where',
  places: { settings: 'In the settings, for all data', data: 'In a bucket or a collection, without a restart' },
  name: 'Name',
  nameHelp: 'Small letters, digits, - and _',
  url: 'URL of the receiver',
  bucket: 'Only changes in this bucket',
  bucketHelp: 'If empty, it gets the changes of all buckets.',
  fillIn: 'Enter a name and a URL. The lines to copy into the settings then appear here.',
  lines: 'Lines for the settings',
  how: 'Add these lines to [app:main] in the settings of all nodes, then restart one node at a time.',
  known: (name) => `If there is already a line event_listeners, add ${name} to it instead.`,
  secret: 'The receiver needs the secret to check signatures. It was made in this browser and is shown only here.',
  object: 'Bucket or collection',
  off: 'The server does not allow this yet. Add this to the line includes in the settings of all nodes:',
  next: 'Continue',
};

export const declared = {
  tab: 'Webhooks',
  about: 'Each change here is sent to these URLs. What a receiver does not take is sent again.',
  add: 'Add a webhook',
  none: 'No webhooks yet',
  noneText: 'A webhook tells another program about each change, such as a search index or a mailer.',
  edit: 'Edit',
  control: 'Control it',
  silent: 'It waits for a secret. Edit it to make one.',
  newTitle: 'New webhook',
  editTitle: (name) => `Webhook ${name}`,
  name: 'Name',
  nameHelp: 'It cannot be changed later.',
  nameWrong: 'Use letters, digits, dots, _ and -. The first character must be a letter or a digit.',
  taken: 'There is already a webhook with this name.',
  url: 'URL',
  urlHelp: 'It must begin with https://. Everybody who can read here can see it, so put no password into it.',
  actions: 'When something is',
  actionNames: { create: 'created', update: 'changed', delete: 'deleted' },
  resources: 'What',
  resourceNames: { record: 'Records', collection: 'Collections', group: 'Groups', bucket: 'The bucket' },
  choose: 'Choose at least one.',
  filters: 'More conditions',
  lists: {
    collections: 'Only these collections',
    ids: 'Only these ids',
    fields: 'Only if one of these fields changes',
  },
  listHelp: {
    collections: 'Separated by spaces. * stands for any characters.',
    ids: 'Separated by spaces, such as draft-*',
    fields: 'Separated by spaces, such as title author.name',
  },
  renew: 'Make a new secret',
  renewHelp: 'The old one ends at once. What the receiver refuses until it has the new one is sent again.',
  secretTitle: 'Copy the secret now',
  secret: 'Secret',
  secretText: 'The receiver needs it to check the signatures. It will not be shown again.',
  done: 'Done',
  saved: (name) => `The webhook ${name} is saved.`,
  changedBefore: 'Somebody has just changed this webhook. Close this and open it again.',
  deleteTitle: (name) => `Delete the webhook ${name}?`,
  deleteText: 'Changes that still wait for it are not sent any more. This cannot be undone.',
  deleted: (name) => `The webhook ${name} is deleted.`,
};

export const users = {
  title: 'Users',
  tabs: { accounts: 'Accounts', sessions: 'My sessions', factors: 'My second factor' },
  label: 'Accounts',
  name: 'Name',
  changed: 'Changed',
  find: 'Find an account',
  none: 'No account found',
  new: 'New account',
  create: 'Create',
  created: (name) => `The account ${name} is there.`,
  taken: 'An account with this name already exists.',
  wrongName: 'Use letters, digits and + . @ _ -. The first character must be a letter or a digit.',
  password: 'Password',
  passwordHelp: 'Copy it now: nobody can read it later.',
  newPassword: 'New password',
  current: 'Your current password',
  byPasskey: 'Use a passkey instead',
  wrongCurrent: 'That is not your current password.',
  setPassword: 'Change the password',
  changedPassword: (name) => `${name} has a new password, and is signed out everywhere.`,
  deleteTitle: (name) => `Delete the account ${name}?`,
  deleteText: 'It cannot be undone. What this person may do, and what they wrote, stays until you remove it.',
  deleted: (name) => `The account ${name} is deleted.`,
  groups: 'Groups',
  noGroups: 'In no group.',
  reach: 'What this person can reach',
  reachAbout: 'Permissions on buckets and collections that you can see. Single records can have more.',
  look: 'Look it up',
  looking: (n) => `Looked at ${some(n, 'bucket')}…`,
  stop: 'Stop',
  nothing: 'Nothing found.',
  object: 'Object',
  permission: 'Can',
  as: 'Because',
  self: 'given directly',
  erase: 'Remove all data of this person',
  eraseText:
    'This deletes the account, and all else that only this person can change. Groups and permissions forget them. There is no undo.',
  erasing: (n) => `Still removing (${some(n, 'request')} so far)…`,
  erased: (name) => `All data of ${name} is removed.`,
};

export const factors = {
  noAccount: 'Only accounts have a second factor here. Sign in with yours.',
  codes: 'One-time codes',
  off: 'With an authenticator app, your password alone opens nothing.',
  on: (n) => `Signing in needs a code. You have ${some(n, 'recovery code')} left.`,
  setUp: 'Set up codes',
  next: 'Continue',
  scan: 'Scan this with your authenticator app, or type the secret. Your other sessions, API keys and passkeys will end.',
  qr: 'QR code with the secret',
  secret: 'Secret',
  shown: 'The six digits that the app shows now.',
  turnOn: 'Turn on',
  recovery: 'Recovery codes',
  keep: 'Each of these replaces a code once. Keep them away from your phone. Nobody can show them again.',
  lost: 'The answer was lost. Ask for new ones.',
  kept: 'I have saved them',
  renew: 'New recovery codes',
  turnOff: 'Turn codes off',
  offText: 'The codes of your app and your recovery codes will work no more.',
  passkeys: 'Passkeys',
  aboutPasskeys: 'A passkey signs you in without a password or a code. A new password ends all passkeys.',
  noPasskeys: 'This server has none. Add the address of this page to quinto.passkey_origins.',
  noBrowser: 'This browser cannot use passkeys on this page.',
  add: 'Add a passkey',
  name: 'Name',
  nameHelp: 'Where it is, such as "laptop".',
  added: 'added',
  used: 'last used',
  remove: 'Remove',
  removePasskey: (name) => `Remove the passkey ${name}`,
  removeText: 'It will sign you in no more. Sessions that it has opened go on.',
};

const endedAccess = ({ sessions, api_keys: keys, passkeys }) =>
  `Ended: ${some(sessions, 'session')}, ${some(keys, 'API key')}, ${some(passkeys, 'passkey')}.`;

export const locks = {
  title: 'Locked out',
  user: 'User',
  userHelp: 'The name of an account, or any id with its prefix, such as google:ann@example.com.',
  since: 'Since',
  nobody: 'Nobody is locked out.',
  access: 'Sign-in',
  about: 'If somebody else has the password, lock this user out. If only a device is lost, end all sessions.',
  lockedSince: (time) => `This user is locked out since ${time}.`,
  lock: {
    action: 'Lock out',
    title: (user) => `Lock ${user} out?`,
    text: 'The user cannot sign in until you unlock. Sessions, API keys, passkeys and invitations end for good. The data stays.',
    done: (ended) => `${ended.user} is locked out. ${endedAccess(ended)}`,
  },
  unlock: {
    action: 'Unlock',
    title: (user) => `Let ${user} sign in again?`,
    text: 'If the password was stolen, set a new one first.',
    done: ({ user }) => `${user} can sign in again.`,
  },
  signOut: {
    action: 'End all sessions',
    title: (user) => `End all sessions of ${user}?`,
    text: 'API keys, passkeys and invitations end too. The user can sign in again.',
    done: endedAccess,
  },
};

export const sessions = {
  about: 'Where you are signed in. A session ends by itself when it is not used for a while.',
  label: 'My sessions',
  name: 'Name',
  unnamed: 'No name',
  agent: 'Program',
  renewed: 'Last active',
  until: 'Ends at',
  current: 'this one',
  end: 'End',
  endOne: (name) => `End the session ${name}`,
  endOthers: 'End all others',
  ended: 'The session has ended.',
  endedOthers: (n) => `${some(n, 'session')} ended.`,
};

export const apiConsole = {
  title: 'API',
  about: 'Send any request of the HTTP API, as the user who is signed in.',
  method: 'Method',
  path: 'Path',
  pathHelp: 'Below /v1, such as /buckets. Replace the names in braces.',
  headers: 'Headers',
  headersHelp: 'One in each line, such as If-None-Match: *',
  badHeader: (line) => `This is not a header: ${line}`,
  body: 'Body',
  send: 'Send',
  sending: 'Sending…',
  answer: 'Answer',
  took: (ms) => `${count(Math.round(ms))} ms`,
  answerHeaders: (n) => some(n, 'header'),
  empty: 'The answer has no body.',
  cut: 'Only the first million characters are shown.',
  copyAs: 'Copy as',
  last: 'Last requests',
  clear: 'Clear the list',
  private: 'They are kept in this browser, without credentials and without bodies that contain a password.',
  token: 'How to get $TOKEN',
  tokenHelp: 'Copied requests have $TOKEN instead of your credentials. This sets it in a shell:',
};

export const exporting = {
  tooWide: 'Too many cells for CSV. Choose JSON lines.',
  title: 'Export',
  titleSelected: (n) => `Export ${some(n, 'record')}`,
  format: 'Format',
  formats: {
    jsonl: 'JSON lines',
    json: 'JSON',
    csv: 'CSV, for a spreadsheet that writes 1.5',
    semicolons: 'CSV, for a spreadsheet that writes 1,5',
  },
  allFields: 'Include fields that are not shown as columns',
  filtered: 'Only records that match the filter are exported.',
  progress: (n) => `${n} records so far…`,
  stop: 'Stop',
  run: 'Export',
  tooLarge: 'This is more than 200 MB, too much for a browser. Use this line in a shell:',
  shell: 'The same in a shell',
};

export const reviews = {
  mine: 'Waiting for your review',
  others: 'Other collections',
  none: 'None.',
  waits: (name) => `${name} has asked for a review.`,
  signed: 'Published.',
  draft: 'Work in progress.',
  edit: 'Edit the records',
  comment: 'Comment',
  comments: [
    ['last_reviewer_comment', 'Reviewer'],
    ['last_editor_comment', 'Editor'],
  ],
  file: 'Open the record with its file',
  steps: {
    'to-review': ['Request a review'],
    'to-sign': ['Approve', (n) => `This signs and publishes ${some(n, 'change')}.`],
    'work-in-progress': ['Decline'],
    'to-rollback': ['Roll back', (n) => `This discards ${some(n, 'change')}. What is published stays.`],
  },
  changed: 'The collection has changed. Nothing was done: look at it again.',
  changes: (n) => some(n, 'change'),
  record: (id, from, to) => `${id}: ${!from ? 'added' : to ? 'changed' : 'deleted'}`,
  more: 'Show more',
};
