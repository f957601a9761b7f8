// The screens that nearly everybody opens. They are loaded right after the first page.
export { Bucket } from './bucket/index.jsx';
export { Collection } from './collection/index.jsx';
