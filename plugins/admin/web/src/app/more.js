// The sections that are loaded when one of them is first shown, in one file.
export { Backups } from '../backups/index.jsx';
export { Cluster } from '../cluster/index.jsx';
export { Console } from '../console/index.jsx';
export { Hooks } from '../hooks/index.jsx';
export { NodeLog } from '../log/index.jsx';
export { Find } from '../search/find.jsx';
export { Search } from '../search/index.jsx';
export { NodeSettings } from '../settings/index.jsx';
export { Users } from '../users/index.jsx';
