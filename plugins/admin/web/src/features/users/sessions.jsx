// The sessions of the user.
import { useEffect, useState } from 'preact/hooks';
import { get, request } from '../../api/client.js';
import { signOut } from '../../api/session.js';
import { sessions as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Failure, Loading } from '../../ui/states.jsx';
import { Ago, moment } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';

export function Sessions() {
  const [all, setAll] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = () => get('/sessions').then(({ json }) => setAll(json.data), setFailure);
  useEffect(() => {
    load();
  }, []);
  if (failure) return <Failure error={failure} retry={() => (setFailure(null), load())} />;
  if (!all) return <Loading />;

  const end = async (path, message) => {
    try {
      const { json } = await request('DELETE', path);
      say(message(json.data));
    } catch (error) {
      say(error.message, { bad: true });
    }
    load();
  };
  const endOne = ({ id, current }) => (current ? signOut() : end(`/sessions/${id}`, () => text.ended));
  return (
    <div class="page">
      <p class="dim">{text.about}</p>
      <table class="plain sessions" aria-label={text.label}>
        <thead>
          <tr>
            {[text.name, text.agent, text.renewed, text.until, text.end].map((title) => (
              <th key={title} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {all.map((one) => (
            <tr key={one.id}>
              <td>
                <bdi>{one.name || text.unnamed}</bdi> {one.current && <b>({text.current})</b>}
              </td>
              <td class="dim" title={one.agent}>
                {nameOfAgent(one.agent)}
              </td>
              <td>
                <Ago ms={one.renewed} />
              </td>
              <td>{moment(one.until)}</td>
              <td>
                <Button kind="small" aria-label={text.endOne(one.name || one.id)} onClick={() => endOne(one)}>
                  {text.end}
                </Button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {all.some(({ current }) => !current) && (
        <Button kind="danger" onClick={() => end('/sessions', (ids) => text.endedOthers(ids.length))}>
          {text.endOthers}
        </Button>
      )}
    </div>
  );
}

/** Returns the name of a program by its User-Agent: Firefox, Edge, Chrome, Safari, curl. */
function nameOfAgent(agent) {
  const found = ['Firefox', 'Edg', 'Chrome', 'Safari'].find((name) => agent.includes(`${name}/`));
  return found === 'Edg' ? 'Edge' : (found ?? agent.split(/[\s/]/)[0]);
}
