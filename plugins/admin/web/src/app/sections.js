// The sections on the left. Each one is a folder with an index.jsx. All except the first are in
// features, and are loaded when they are first shown.
import { can } from '../api/service.js';
import { Data } from '../data/index.jsx';
import { sees, mayOperate, troubled } from '../features/cluster/rights.js';
import { alarm, hooks } from '../features/hooks/state.js';
import { sections as text } from '../text.js';
import { lazy } from '../ui/lazy.jsx';

/**
 * @typedef {object} Section
 * @property {string} name the first part of the address
 * @property {string} label
 * @property {string} icon
 * @property {() => boolean} [shown] whether the user can use it; by default everybody can
 * @property {() => boolean} [alarm] whether something there needs the user's attention
 * @property {any} Screen gets all sections as the prop `sections`
 */

/** @type {Section[]} */
export const sections = [
  { name: 'data', label: text.data, icon: 'data', Screen: Data },
  { name: 'search', label: text.search, icon: 'search', Screen: lazy(() => import('../more.js'), 'Search') },
  {
    name: 'reviews',
    label: text.reviews,
    icon: 'check',
    shown: () => can('signer'),
    Screen: lazy(() => import('../more.js'), 'Reviews'),
  },
  {
    name: 'hooks',
    label: text.hooks,
    icon: 'hooks',
    shown: () => hooks.value !== null,
    alarm,
    Screen: lazy(() => import('../more.js'), 'Hooks'),
  },
  {
    name: 'cluster',
    label: text.cluster,
    icon: 'cluster',
    shown: () => sees.value,
    alarm: () => troubled.value,
    Screen: lazy(() => import('../more.js'), 'Cluster'),
  },
  {
    name: 'backups',
    label: text.backups,
    icon: 'backups',
    shown: () => mayOperate.value,
    Screen: lazy(() => import('../more.js'), 'Backups'),
  },
  { name: 'users', label: text.users, icon: 'users', Screen: lazy(() => import('../more.js'), 'Users') },
  { name: 'api', label: text.api, icon: 'code', Screen: lazy(() => import('../more.js'), 'Console') },
  {
    name: 'settings',
    label: text.settings,
    icon: 'settings',
    shown: () => mayOperate.value,
    Screen: lazy(() => import('../more.js'), 'NodeSettings'),
  },
  {
    name: 'log',
    label: text.log,
    icon: 'list',
    shown: () => mayOperate.value,
    Screen: lazy(() => import('../more.js'), 'NodeLog'),
  },
  {
    name: 'audit',
    label: text.audit,
    icon: 'lock',
    shown: () => mayOperate.value,
    Screen: lazy(() => import('../more.js'), 'Audit'),
  },
];

/** The section with this name. The overview belongs to the first one. */
export const sectionAt = (name) => sections.find((section) => section.name === name) ?? sections[0];
