import { history as text } from '../../text.js';
import { Line } from '../../ui/copy.jsx';
import { Empty } from '../../ui/states.jsx';

/** Shown if the server does not record a history. */
export function Off() {
  return (
    <Empty icon="history" title={text.off}>
      <p>{text.howOn}</p>
      <Line label={text.setting}>kinto.includes = kinto.plugins.history</Line>
    </Empty>
  );
}
