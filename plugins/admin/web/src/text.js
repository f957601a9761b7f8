// All texts that the page shows, by screen. Use short sentences and common words. A text that contains
// a number or a name is a function.

const number = new Intl.NumberFormat('en');

/** 1,234 */
export const count = (n) => number.format(n);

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

export const sections = {
  data: 'Data',
  search: 'Search',
  hooks: 'Hooks',
  cluster: 'Cluster',
  backups: 'Backups',
  users: 'Users',
  api: 'API',
  settings: 'Settings',
  log: 'Log',
  alarm: 'needs attention',
};

export const login = {
  title: 'Sign in',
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
  stale: (seconds) =>
    `The cluster has no leader. The data can be ${some(seconds, 'second')} old, and nobody can write.`,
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
  title: 'Overview',
  empty: 'This server is empty',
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
    collection: (n) => `${n === null ? 'All records' : some(n, 'record')} in it will be deleted.`,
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
  slowSort: 'Sorting takes a moment, because the server has to read the whole list.',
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
  fields: 'Fields',
  fieldsHelp: 'Which field gets the values of each column. Leave it empty to ignore the column.',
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
  noObject: 'This is not a record.',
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
  format: 'does not have the right form',
  additionalProperties: 'is not in the schema',
};

export const check = { wrong: (keyword, message) => (wrong[keyword] ? `This ${wrong[keyword]}.` : message) };

export const access = {
  hidden: 'You cannot see who has access here. Only people who can write here can see it.',
  onlyYou: 'You can only ask this about yourself here.',
  question: 'What can this person do?',
  example: 'bob',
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
  notAll: 'There are more. To find somebody, ask above.',
  permissions: {
    read: 'read',
    write: 'write',
    'record:create': 'create records',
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
  taken: (who, what) => `${who} can no longer ${what}.`,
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
