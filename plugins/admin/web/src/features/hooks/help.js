/** Whether somebody has to look after a listener. One that is paused waits for whoever has paused it. */
export const needsHelp = ({ state, failing, lagged, dead_letters: letters }) =>
  state === 'missing' || (state !== 'paused' && Boolean(failing || letters || (lagged && !lagged.told)));
