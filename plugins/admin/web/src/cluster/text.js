// The texts of the sections Cluster and Backups. They are loaded with them.
import { count, some, time } from '../text.js';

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
  role: { leader: 'leader', follower: 'follower' },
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
  help: (files) => `To change a setting, edit ${files.join(', ') || 'the settings file'} and restart the node.`,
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
