import { useLayoutEffect, useState } from 'preact/hooks';
import { common } from '../text.js';
import { Button } from './button.jsx';
import { Empty, Loading } from './states.jsx';

/**
 * A component whose file is loaded when it is first shown.
 * @param {() => Promise<object>} load such as () => import('./history.jsx')
 * @param {string} name what the file exports
 */
export function lazy(load, name) {
  let Loaded;
  return function Lazy(props) {
    const [state, setState] = useState(Loaded ? 'there' : 'loading');
    useLayoutEffect(() => {
      if (Loaded) return;
      load().then(
        (module) => {
          Loaded = module[name];
          setState('there');
        },
        () => setState('failed'),
      );
    }, []);
    if (state === 'there') return <Loaded {...props} />;
    if (state === 'loading') return <Loading />;
    return (
      <Empty icon="undo" title={common.outdated}>
        <Button onClick={() => location.reload()}>{common.reload}</Button>
      </Empty>
    );
  };
}
